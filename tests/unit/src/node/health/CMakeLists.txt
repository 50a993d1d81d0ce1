kraken_unit_test(unit_src_node_health
  SOURCES agent_list_test.cc messages_test.cc outlook_test.cc problems_test.cc process_test.cc raised_test.cc savings_test.cc symptoms_test.cc
    ${CMAKE_SOURCE_DIR}/tests/unit/http/http_fixture.cc
  DEPS kraken_src_node_health kraken_http)
set_tests_properties(unit_src_node_health PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
