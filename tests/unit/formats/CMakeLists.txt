kraken_unit_test(unit_formats
  SOURCES cluster_versions_test.cc golden_file.cc group_test.cc metadata_test.cc schema_pages_test.cc
  DEPS kraken_src_node_metadata_state kraken_consensus_group kraken_storage_kv_memory)
set_tests_properties(unit_formats PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
