kraken_unit_test(unit_src_core_ring DEFAULT SOURCES current_test.cc hrw_test.cc DEPS kraken_src_core)
