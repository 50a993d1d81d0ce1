# Who is handed out whom: without the rest, so that tests/sim/swarm can simulate it.
kraken_library(kraken_src_tracker_handout SOURCES handout.cc peer_index.cc DEPS kraken_src_core kraken_src_base)

kraken_library(kraken_src_tracker
  SOURCES agents.cc announce.cc batcher.cc batches.cc cluster.cc grants.cc routes.cc
  DEPS kraken_src_tracker_handout kraken_src_p2p kraken_src_blobs kraken_src_metadata kraken_src_ring kraken_http kraken_src_net kraken_src_core kraken_src_base)
