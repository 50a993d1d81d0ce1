kraken_unit_test(unit_src_content DEFAULT SOURCES failover_test.cc store_test.cc DEPS kraken_src_content)
