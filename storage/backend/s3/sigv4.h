#pragma once
// AWS Signature Version 4 in request headers, as S3 and its look-alikes check it. What goes in decides what comes out:
// no clock, no environment. Threads: pure functions.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/headers.h"
#include "src/base/clock.h"
#include "src/core/digest.h"

namespace kraken::backend::sigv4 {

struct Credentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;  // "": they are for good
  friend bool operator==(const Credentials&, const Credentials&) = default;
};

/// Not escaped.
using Query = std::vector<std::pair<std::string, std::string>>;

/// Path and query as a request line has them. The signature is over this very text, so nothing may escape it again.
std::string target_of(std::string_view path, Query query);

struct Request {
  http::Method method = http::Method::kGet;
  std::string host;    // the Host line as it will be sent
  std::string target;  // of target_of
  http::Headers headers;
  Digest payload;  // of the body, also of an empty one
};

/// The request's headers and those that sign it. Every one of them is signed, so none may be changed afterwards.
http::Headers sign(const Request& request, const Credentials& credentials, std::string_view region, WallTime now);

}  // namespace kraken::backend::sigv4
