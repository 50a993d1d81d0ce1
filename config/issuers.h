#pragma once
// `access.issuers`: whose tokens count besides our own. Threads: pure functions.

#include <vector>

#include "config/access.h"

namespace kraken::config {

inline constexpr std::chrono::days kLoginLifetimeMax{30};

Fields fields(Issuer& issuer);
Binding binding_of(std::vector<Issuer>& issuers);

/// Whether nobody can alter a response from this URL in transit: HTTPS, or HTTP on loopback.
bool is_secure_url(std::string_view url);

}  // namespace kraken::config
