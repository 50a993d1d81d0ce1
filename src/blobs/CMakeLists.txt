kraken_library(kraken_src_blobs
  SOURCES
    component.cc endpoints.cc forward.cc http_peers.cc locks.cc runs.cc service.cc
    receiving/follow.cc receiving/ingest.cc receiving/large_buffers.cc receiving/push.cc receiving/sessions.cc receiving/spans.cc receiving/swarm_copies.cc
    reading/describer.cc reading/growing.cc reading/hash_feed.cc reading/metainfo_cache.cc reading/piece_hashes.cc reading/read.cc reading/reader.cc
    backends/backed.cc backends/backend_fetch.cc backends/backend_importer.cc backends/backend_names.cc backends/backend_ranges.cc backends/backend_versions.cc backends/backing.cc backends/members.cc backends/proof.cc backends/resumed.cc backends/stall_watch.cc backends/upstream_lists.cc backends/upstream_tags.cc
    upkeep/collector.cc upkeep/disk.cc upkeep/evict.cc upkeep/eviction_queue.cc upkeep/evictor.cc upkeep/fetch.cc upkeep/file_hasher.cc upkeep/hash_scrubber.cc upkeep/leave.cc upkeep/placement.cc upkeep/plan.cc upkeep/scrubber.cc
  DEPS kraken_src_base kraken_src_core kraken_src_ring kraken_src_net kraken_src_api kraken_src_content kraken_storage_backend kraken_storage_blob kraken_src_metadata)
