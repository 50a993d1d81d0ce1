kraken_unit_test(unit_src_node_metadata THREADS
  SOURCES available_test.cc client_test.cc settings_test.cc
  DEPS kraken_src_node_catalog)
