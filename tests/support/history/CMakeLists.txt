# Linearizability of recorded histories: headers for the simulator, a program for what the process tests record.
kraken_library(kraken_tests_history TIGHT SOURCES record.cc DEPS kraken_src_base nlohmann_json::nlohmann_json)
kraken_executable(history_check TIGHT SOURCES main.cc DEPS kraken_tests_history)
kraken_unit_test(history_linearizability SEEDS SOURCES linearizability_test.cc record_test.cc DEPS kraken_tests_history)
