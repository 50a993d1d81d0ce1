kraken_unit_test(unit_src_api THREADS SOURCES calls_test.cc codec_test.cc route_test.cc DEPS kraken_src_api kraken_src_registry)
