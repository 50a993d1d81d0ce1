kraken_library(kraken_src_jobs
  SOURCES record.cc routes.cc run.cc runner.cc scheduler.cc
  DEPS kraken_src_metadata kraken_src_api nlohmann_json::nlohmann_json)
