kraken_unit_test(unit_tools
  SOURCES asked_test.cc command_line_test.cc docker_credentials_test.cc doctor_test.cc image_names_test.cc image_test.cc layout_index_test.cc output_test.cc plan_test.cc systemd_env_test.cc tar_test.cc testfs_test.cc transfer_test.cc words_test.cc ${CMAKE_SOURCE_DIR}/tests/unit/http/http_fixture.cc
  DEPS kraken_tools kraken_http nlohmann_json::nlohmann_json kraken_libarchive)
