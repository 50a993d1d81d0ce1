kraken_unit_test(unit_src_registry_oci PARSERS
  SOURCES blobs_test.cc blocks_test.cc uploads_test.cc manifests_test.cc names_test.cc pushers_test.cc sha512_test.cc tags_test.cc
  DEPS kraken_src_registry)
