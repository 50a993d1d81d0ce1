#pragma once
// Whether an authenticated caller may use a route, and the response if not. Threads: pure functions.

#include <optional>
#include <string>

#include "src/node/access/authenticator.h"
#include "src/registry/auth/rules.h"

namespace kraken::access {

struct Denial {
  int status;  // 401, 403 or 429
  std::string message;
  std::string_view error = {};  // for the challenge (RFC 6750)
  std::chrono::seconds wait{};
};

/// None if the request may proceed.
std::optional<Denial> decide(const Rules& rules, const Caller& caller, const http::Operation& operation);

/// Where clients are sent for a token.
struct Realm {
  std::string url;  // empty: /token on the requested host
  std::string service;
};

http::Answer response_to(const Denial& denial, const http::Operation& operation, const Realm& realm);

}  // namespace kraken::access
