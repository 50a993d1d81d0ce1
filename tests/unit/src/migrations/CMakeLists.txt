kraken_unit_test(unit_src_migrations THREADS
  SOURCES complete_index_test.cc pattern_admin_test.cc replay_test.cc walk_test.cc
  DEPS kraken_src_migrations kraken_storage_kv_memory)
set_tests_properties(unit_src_migrations PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
