kraken_unit_test(unit_config
  SOURCES address_test.cc connection_string_test.cc cron_test.cc exposure_test.cc expression_test.cc fields_test.cc host_list_test.cc host_test.cc issuers_test.cc load_test.cc mirrors_test.cc notifications_test.cc options_test.cc plaintext_test.cc remotes_test.cc retention_test.cc schema_test.cc shared_secret_test.cc stock_test.cc values_test.cc written_test.cc
  DEPS kraken_config nlohmann_json::nlohmann_json)
target_compile_definitions(unit_config PRIVATE KRAKEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
