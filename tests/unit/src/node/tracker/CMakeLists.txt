kraken_unit_test(unit_src_node_tracker THREADS
  SOURCES agents_test.cc announce_test.cc batcher_test.cc cluster_test.cc grants_test.cc handout_test.cc inventory_test.cc peer_index_test.cc routes_test.cc stock_wire_test.cc
  DEPS kraken_src_node_tracker kraken_src_registry)
target_compile_definitions(unit_src_node_tracker PRIVATE KR_GOLDEN_FOLDER="${CMAKE_SOURCE_DIR}/tests/support/golden")
