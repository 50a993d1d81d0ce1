kraken_unit_test(unit_src_node_offline
  SOURCES inspect_test.cc ${CMAKE_SOURCE_DIR}/tests/unit/http/http_fixture.cc
  DEPS kraken_src_node_offline kraken_storage_kv_memory kraken_http)
