kraken_library(kraken_src_client
  SOURCES directory.cc download.cc layout.cc registry.cc target.cc transfer.cc upload.cc
  DEPS kraken_src_artifact kraken_storage_backend kraken_http)
