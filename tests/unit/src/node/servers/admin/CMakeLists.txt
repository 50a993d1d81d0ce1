kraken_unit_test(unit_src_node_servers_admin
  SOURCES inspect_test.cc messages_test.cc outlook_test.cc problems_test.cc process_test.cc raised_test.cc spoken_error_test.cc symptoms_test.cc ${CMAKE_SOURCE_DIR}/tests/unit/http/http_fixture.cc
  DEPS kraken_src_node_servers_admin kraken_storage_kv_memory kraken_http nlohmann_json::nlohmann_json)
set_tests_properties(unit_src_node_servers_admin PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
