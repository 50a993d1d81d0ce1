kraken_unit_test(unit_src_base SOURCES base_test.cc cores_test.cc last_hour_test.cc log_test.cc secret_test.cc ttl_cache_test.cc token_bucket_test.cc vitals_test.cc DEPS kraken_src_base)
