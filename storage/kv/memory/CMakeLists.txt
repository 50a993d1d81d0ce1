kraken_library(kraken_storage_kv_memory HOT
  SOURCES memory_store.cc
  DEPS kraken_storage_kv)
