kraken_unit_test(unit_src_node_upkeep THREADS
  SOURCES backlog_test.cc executor_test.cc garbage_run_test.cc growth_test.cc misplaced_tags_test.cc protection_test.cc pull_notes_test.cc pull_record_test.cc purge_test.cc repair_test.cc retention_test.cc write_back_test.cc ${CMAKE_SOURCE_DIR}/tools/run/testfs.cc
  DEPS kraken_src_node_access kraken_src_node_migrations kraken_src_node_upkeep kraken_src_node_blobs kraken_src_node_metadata kraken_storage_backend nlohmann_json::nlohmann_json)
