#pragma once
// The keys with which an outside issuer signs its tokens, as it publishes them (RFC 7517). Threads: plain values.

#include <string>
#include <string_view>
#include <vector>

#include "src/net/public_key.h"

namespace kraken::access {

struct IssuerKey {
  /// What a token may call it in `kid`: as the issuer does, by its thumbprint (RFC 7638), or as docker's registries do
  /// ("ABCD:EFGH:..").
  std::vector<std::string> names;
  net::PublicKey key;
};

/// Those that sign, and that we can use; others are left out. kInvalidArgument: this is no set of keys, or none is
/// left.
Result<std::vector<IssuerKey>> read_jwks(std::string_view text);

}  // namespace kraken::access
