kraken_unit_test(unit_src_tasks THREADS
  SOURCES executor_test.cc garbage_run_test.cc growth_test.cc protection_test.cc pull_notes_test.cc purge_test.cc repair_test.cc retention_test.cc write_back_test.cc ${CMAKE_SOURCE_DIR}/tools/run/testfs.cc
  DEPS kraken_src_access kraken_src_migrations kraken_src_tasks kraken_src_blobs kraken_src_metadata kraken_storage_backend nlohmann_json::nlohmann_json)
