#include "src/registry/auth/jwt.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/json.h"
#include "src/core/base64.h"

namespace kraken::access {

nlohmann::json jwt_object(std::string_view part) {
  const auto text = from_base64url(part);
  nlohmann::json out = text ? json_or_null(*text) : nlohmann::json();
  return out.is_object() ? out : nlohmann::json::object();
}

nlohmann::json unverified_claims(std::string_view token) {
  token.remove_prefix(token.find('.') + 1);
  return jwt_object(token.substr(0, token.find('.')));
}

std::optional<WallTime> time_at(const nlohmann::json& claims, const char* name) {
  constexpr double kLatest = 9e9;   // the year 2255
  constexpr double kAbsurd = 1e12;  // probably milliseconds
  const auto found = claims.find(name);
  if (found == claims.end() || !found->is_number()) return std::nullopt;
  const auto number = found->get<double>();
  if (!(number >= 0 && number < kAbsurd)) return std::nullopt;
  return WallTime(std::chrono::seconds(static_cast<std::int64_t>(std::min(number, kLatest))));
}

}  // namespace kraken::access
