kraken_unit_test(unit_src_registry_hub
  SOURCES mapping_test.cc unverified_ranges_test.cc
  DEPS kraken_src_registry)
