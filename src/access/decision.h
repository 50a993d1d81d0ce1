#pragma once
// Whether an authenticated caller may use a route, and the response if not. Threads: pure functions.

#include <optional>
#include <string>

#include "src/access/authenticator.h"
#include "src/access/rules.h"

namespace kraken::access {

struct Denial {
  int status;  // 401, 403 or 429
  std::string message;
  std::string_view error = {};  // for the challenge (RFC 6750)
  std::chrono::seconds wait{};
};

/// The repository that the route's permission is about; "" if there is none.
std::string_view repository_in(const http::RequestHead& head, const http::Need& need);

/// None if the request may proceed.
std::optional<Denial> decide(const Rules& rules, const Caller& caller, const http::RequestHead& head,
                             const http::Need& need);

/// Where clients are sent for a token.
struct Realm {
  std::string url;  // empty: /token on the requested host
  std::string service;
};

http::Answer response_to(const Denial& denial, const http::RequestHead& head, const http::Way& way,
                         const http::Need& need, const Realm& realm);
/// An OCI error on registry paths, and plain text elsewhere.
http::Answer error_response(const http::RequestHead& head, int status, std::string_view code,
                            const std::string& message);

}  // namespace kraken::access
