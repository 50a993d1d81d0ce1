kraken_library(kraken_src_hub_import
  SOURCES builder.cc importer.cc locating.cc polling.cc upstream_reads.cc
  DEPS kraken_src_hub kraken_src_blobs kraken_src_metadata kraken_storage_backend)
