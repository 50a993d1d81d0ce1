kraken_library(kraken_src_blobs
  SOURCES backed.cc backing.cc backend_importer.cc backend_names.cc collector.cc coming.cc component.cc disk.cc endpoints.cc evict.cc evictor.cc fetch.cc follow.cc forward.cc http_peers.cc ingest.cc large_buffers.cc leave.cc locks.cc members.cc metainfo_cache.cc plan.cc proof.cc push.cc refresh.cc
    backend_fetch.cc backend_ranges.cc describer.cc hash_feed.cc piece_hashes.cc swarm_copies.cc
    read.cc resumed.cc runs.cc scrubber.cc service.cc sessions.cc spans.cc stall_watch.cc
    backend_versions.cc file_hasher.cc hash_scrubber.cc
  DEPS kraken_src_base kraken_src_core kraken_src_ring kraken_src_net kraken_http kraken_storage_backend kraken_storage_blob kraken_src_metadata)
