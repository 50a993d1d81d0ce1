kraken_library(kraken_storage_kv HOT
  SOURCES cached_snapshot.cc disk_guard.cc overlay.cc write_behind.cc export.cc set_aside.cc
  DEPS kraken_src_base)
add_subdirectory(memory)
add_subdirectory(rocksdb)
