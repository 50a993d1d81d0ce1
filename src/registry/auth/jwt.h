#pragma once
// Reads the parts of a JSON Web Token without verifying it. Threads: pure functions.

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string_view>

#include "src/base/clock.h"

namespace kraken::access {

/// Decodes a token's header or claims. Anything but a JSON object yields an empty one.
nlohmann::json jwt_object(std::string_view part);
/// An empty object if the text is no JWT.
nlohmann::json unverified_claims(std::string_view token);
/// A claim in Unix seconds, clamped to what the clock can hold. None if it is missing or not a time.
std::optional<WallTime> time_at(const nlohmann::json& claims, const char* name);

}  // namespace kraken::access
