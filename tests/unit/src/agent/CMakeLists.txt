kraken_unit_test(unit_src_agent THREADS
  SOURCES agent_test.cc api_golden_test.cc client_guard_test.cc cluster_terms_test.cc cluster_test.cc eviction_test.cc fetch_order_test.cc first_bytes_test.cc hosts_test.cc peer_access_test.cc referrers_test.cc scheduler_config_test.cc steady_reader_test.cc storage_test.cc
          known_nodes_test.cc node_health_test.cc overload_test.cc slow_pieces_test.cc tag_lookup_test.cc tag_memory_test.cc workers_test.cc
  DEPS kraken_src_agent kraken_http nlohmann_json::nlohmann_json)
target_compile_definitions(unit_src_agent PRIVATE KR_GOLDEN_FOLDER="${CMAKE_SOURCE_DIR}/tests/support/golden")
