kraken_library(kraken_src_inspect
  SOURCES check.cc source.cc
  DEPS kraken_src_admin kraken_src_client kraken_storage_blob kraken_storage_kv_rocksdb)
