add_subdirectory(swarm)

kraken_protobuf(kraken_p2p_wire p2p)

kraken_library(kraken_src_p2p
  SOURCES admission.cc buffers.cc capability.cc contacts.cc context.cc dialer.cc disk_pace.cc driver.cc encryption.cc guard.cc handshakes.cc layer_order.cc links.cc listener.cc node_fetcher.cc peer_search.cc piece_proof.cc planner.cc protocol.cc reader.cc receive.cc scheduler.cc session.cc sessions.cc status.cc tracking.cc uploader.cc verifier.cc window.cc wire.cc
  DEPS kraken_src_p2p_swarm kraken_storage_blob kraken_src_net kraken_src_core kraken_src_base kraken_p2p_wire)
