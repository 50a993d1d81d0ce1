kraken_library(kraken_src_agent
  SOURCES
    agent.cc api.cc blobs.cc condition.cc health_watch.cc preheater.cc preload.cc scheduler_config.cc unpack_queue.cc
    access/client_guard.cc access/cluster_terms.cc access/joining.cc access/local_users.cc access/outage_access.cc access/peer_access.cc access/reviewer.cc access/policy.cc access/secret_reviewer.cc access/trust_follower.cc
    cache/eviction.cc cache/layout.cc cache/room.cc cache/storage.cc cache/windows.cc
    cluster/cluster.cc cluster/cluster_batches.cc cluster/hosts.cc cluster/image_announces.cc cluster/known_nodes.cc cluster/neighbours.cc cluster/node_health.cc cluster/node_requests.cc cluster/seeding.cc
    names/aliases.cc names/manifest_names.cc names/mirrors.cc names/named_blobs.cc names/referrers.cc names/tag_lookup.cc names/tag_memory.cc
    sources/download_source.cc sources/first_bytes.cc sources/image_lookup.cc sources/local_sources.cc sources/node_ranges.cc sources/outage.cc sources/pull_log.cc sources/small_blobs.cc sources/steady_reader.cc
  DEPS kraken_src_access kraken_src_hub kraken_src_p2p kraken_src_registry kraken_src_ring kraken_src_unpack kraken_http kraken_src_net kraken_config kraken_src_core kraken_src_base
       nlohmann_json::nlohmann_json)
