# After a torn write, wal_check.cc tries every offset of a log.
kraken_library(kraken_storage_kv_rocksdb TIGHT
  SOURCES open.cc damage.cc import.cc failed_exits.cc insert_hints.cc log_space.cc reads.cc checkpoint.cc table_scrubber.cc tables.cc wal_check.cc
  DEPS kraken_storage_kv kraken_src_core)
target_link_libraries(kraken_storage_kv_rocksdb PRIVATE RocksDB::rocksdb-shared)
