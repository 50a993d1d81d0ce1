kraken_unit_test(unit_src_node_backup
  SOURCES export_test.cc newer_value_test.cc part_test.cc pins_test.cc prune_test.cc selection_test.cc
  DEPS kraken_src_node_backup)
