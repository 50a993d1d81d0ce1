#pragma once
// A service account of Google's cloud, by the JSON file of its key, which signs what a token server gives tokens for.
// Threads: plain values.

#include <string>
#include <string_view>

#include "http/url.h"
#include "src/base/clock.h"
#include "src/core/rsa_key.h"

namespace kraken::backend {

struct GcsAccount {
  /// kInvalidArgument; no error has any of the text.
  static Result<GcsAccount> parse(std::string_view json);

  /// That it is this account who asks for a token that is good for `scope` (RFC 7523).
  Result<std::string> assertion(std::string_view scope, WallTime now) const;

  std::string email;
  std::string key_id;
  RsaKey key;
  std::string token_uri;
  http::Url token_server;  // the same, taken apart
};

}  // namespace kraken::backend
