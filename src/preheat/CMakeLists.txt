kraken_library(kraken_src_preheat
  SOURCES coordinator.cc fetch.cc fleet.cc jobs.cc routes.cc
  DEPS kraken_src_admin kraken_src_blobs kraken_src_metadata kraken_src_registry kraken_src_tracker nlohmann_json::nlohmann_json)
