kraken_library(kraken_storage_kv_rocksdb
  SOURCES open.cc damage.cc import.cc failed_exits.cc insert_hints.cc log_space.cc reads.cc checkpoint.cc table_scrubber.cc tables.cc wal_check.cc
  DEPS kraken_storage_kv kraken_src_core)
target_link_libraries(kraken_storage_kv_rocksdb PRIVATE RocksDB::rocksdb-shared)
# After a torn write, wal_check.cc tries every offset of a log. Without optimisation, its tests take three times as long.
kraken_optimize(kraken_storage_kv_rocksdb ALWAYS)
