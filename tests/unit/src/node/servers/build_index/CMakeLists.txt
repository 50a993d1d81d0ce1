kraken_unit_test(unit_src_node_servers_build_index
  SOURCES routes_test.cc stock_wire_test.cc
  DEPS kraken_src_node_servers)
target_compile_definitions(unit_src_node_servers_build_index PRIVATE KR_GOLDEN_FOLDER="${CMAKE_SOURCE_DIR}/tests/support/golden")
