kraken_unit_test(unit_storage_kv THREADS
  SOURCES cached_snapshot_test.cc damage_test.cc disk_test.cc import_test.cc insert_hints_test.cc overlay_test.cc store_test.cc wal_check_test.cc write_behind_test.cc
  DEPS kraken_storage_kv_memory kraken_storage_kv_rocksdb)
# insert_hints_test.cc writes as a release without hints did.
target_link_libraries(unit_storage_kv PRIVATE RocksDB::rocksdb-shared)
