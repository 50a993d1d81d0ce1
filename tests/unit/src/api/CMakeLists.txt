kraken_unit_test(unit_src_api SOURCES route_test.cc DEPS kraken_src_api)
