kraken_unit_test(unit_src_ring DEFAULT SOURCES current_test.cc hrw_test.cc DEPS kraken_src_ring)
