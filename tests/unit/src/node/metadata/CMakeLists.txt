kraken_unit_test(unit_src_node_metadata THREADS
  SOURCES aliases_test.cc available_test.cc client_test.cc reach_test.cc replicated_test.cc settings_test.cc undelete_test.cc
  DEPS kraken_src_node_metadata)
