#pragma once
// Applies an issuer's settings to the claims of a verified token. Threads: pure functions.

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "config/access.h"

namespace kraken::access {

/// The subject (subject.h) with its groups. kDenied if the user name is missing or a required claim does not match.
Result<std::string> subject_of_claims(const config::Issuer& issuer, const nlohmann::json& claims);

}  // namespace kraken::access
