kraken_unit_test(unit_src_node_backup
  SOURCES export_test.cc pins_test.cc
  DEPS kraken_src_node_backup)
