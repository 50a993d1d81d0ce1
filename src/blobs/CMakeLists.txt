kraken_library(kraken_src_blobs
  SOURCES backed.cc backing.cc backend_importer.cc backend_names.cc collector.cc coming.cc component.cc disk.cc endpoints.cc evict.cc evictor.cc fetch.cc follow.cc forward.cc http_peers.cc ingest.cc large_buffers.cc leave.cc locks.cc members.cc metainfo_cache.cc plan.cc proof.cc push.cc refresh.cc
    backend_fetch.cc backend_ranges.cc describer.cc hash_feed.cc piece_hashes.cc swarm_copies.cc
    read.cc resumed.cc runs.cc scrubber.cc service.cc sessions.cc spans.cc stall_watch.cc
    backend_versions.cc file_hasher.cc hash_scrubber.cc
  DEPS kraken_src_base kraken_src_core kraken_src_ring kraken_src_net kraken_http kraken_storage_backend kraken_storage_blob kraken_src_metadata)

# The steps of write-back and eviction over the build with deliberate bugs (mutants.h). Only tests/sim links it.
kraken_library(kraken_src_blobs_mutants
  SOURCES backing.cc proof.cc
  DEPS kraken_storage_backend kraken_src_metadata_mutants kraken_src_net kraken_src_core kraken_src_base)
set_target_properties(kraken_src_blobs_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
target_compile_definitions(kraken_src_blobs_mutants PUBLIC KR_BACKING_MUTANTS)
