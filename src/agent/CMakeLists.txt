kraken_library(kraken_src_agent
  SOURCES agent.cc aliases.cc api.cc arriving.cc blob_stream.cc blobs.cc client_guard.cc cluster.cc cluster_batches.cc coming.cc condition.cc eviction.cc first_bytes.cc hosts.cc image_lookup.cc incoming.cc joining.cc known_nodes.cc layout.cc manifest_names.cc mirrors.cc named_blobs.cc neighbours.cc pass_through.cc peer_access.cc preheater.cc preload.cc referrers.cc reviewer.cc room.cc
          scheduler_config.cc seeding.cc small_blobs.cc steady_reader.cc storage.cc tag_lookup.cc tag_memory.cc trust_follower.cc
          pull_log.cc
  DEPS kraken_src_access kraken_src_p2p kraken_src_registry kraken_src_ring kraken_http kraken_src_net kraken_config kraken_src_core kraken_src_base
       nlohmann_json::nlohmann_json)
