kraken_unit_test(unit_storage_blob THREADS SOURCES piece_checks_test.cc store_test.cc syncer_test.cc DEPS kraken_storage_blob)
