#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace kraken::backend {

/// Empty unless `object` is an object with such a string.
inline std::string string_field(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

}  // namespace kraken::backend
