kraken_library(kraken_src_base
  SOURCES assert.cc clock.cc codec.cc cores.cc error.cc events.cc fatal.cc file.cc hex.cc human.cc log.cc log_file.cc memory_limit.cc metrics.cc outcomes.cc page_cache.cc printable.cc private_folder.cc rng.cc secret.cc token_bucket.cc vitals.cc
  DEPS kraken_build_info spdlog::spdlog nlohmann_json::nlohmann_json prometheus-cpp::core)
