kraken_unit_test(unit_src_node_servers_proxy
  SOURCES oci_walk_test.cc cluster_test.cc prefetch_test.cc referrers_test.cc stock_wire_test.cc ${CMAKE_SOURCE_DIR}/tests/unit/http/http_fixture.cc
  DEPS kraken_src_node_servers kraken_src_node_blobs kraken_src_node_metadata kraken_storage_blob)
target_compile_definitions(unit_src_node_servers_proxy PRIVATE KR_GOLDEN_FOLDER="${CMAKE_SOURCE_DIR}/tests/support/golden")
