#pragma once
// JSON Schemas of the settings whose entries have readers of their own. Threads: pure functions.

#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>

#include "config/options.h"

namespace kraken::config {

/// None for a setting whose kind says all.
std::optional<nlohmann::ordered_json> entry_schema(std::string_view path, Kind kind);

}  // namespace kraken::config
