kraken_library(kraken_src_origin
  SOURCES routes.cc uploads.cc
  DEPS kraken_src_blobs kraken_src_registry kraken_http kraken_src_net kraken_src_ring kraken_src_core kraken_src_base)
