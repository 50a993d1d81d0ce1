kraken_unit_test(unit_storage_blob THREADS SOURCES ledger_test.cc piece_checks_test.cc private_folder_test.cc store_test.cc syncer_test.cc DEPS kraken_storage_blob)
