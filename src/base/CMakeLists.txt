kraken_directory(HOT DEPS kraken_build_info spdlog::spdlog nlohmann_json::nlohmann_json prometheus-cpp::core stdc++exp)
