kraken_library(kraken_src_api
  SOURCES binder.cc health.cc messages.cc route.cc table.cc
  DEPS kraken_http kraken_config kraken_src_core kraken_src_base nlohmann_json::nlohmann_json)
