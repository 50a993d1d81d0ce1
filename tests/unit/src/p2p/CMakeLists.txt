kraken_unit_test(unit_src_p2p_protocol SOURCES protocol_test.cc DEPS kraken_src_p2p nlohmann_json::nlohmann_json)
target_compile_definitions(unit_src_p2p_protocol PRIVATE KR_GOLDEN_FOLDER="${CMAKE_SOURCE_DIR}/tests/support/golden")
kraken_unit_test(unit_src_p2p_scheduler THREADS SOURCES capability_test.cc pace_test.cc receive_test.cc scheduler_test.cc hostile_peer_test.cc DEPS kraken_src_p2p kraken_src_net)
