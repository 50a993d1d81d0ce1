kraken_unit_test(unit_src_jobs THREADS SOURCES jobs_test.cc DEPS kraken_src_jobs)
