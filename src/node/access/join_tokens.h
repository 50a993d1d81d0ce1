#pragma once
// The tokens by which agents join, as all nodes know them: never the secret, but its hash. Threads: any loop.

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/node/metadata/settings.h"

namespace kraken::access {

struct KnownToken {
  std::string id;
  std::string hash;        // of the secret: SHA-256, hexadecimal
  std::uint32_t uses = 0;  // that are left
  WallTime until;
  bool replaces = false;  // may take the name of an agent whose certificate still lives
};

class JoinTokens {
 public:
  explicit JoinTokens(metadata::Settings settings) : settings_(settings) {}

  /// kConflict: there is one of that id.
  net::Task<void> add(KnownToken token);
  /// In order of id, with those that have ended or are used up until they are forgotten.
  net::Task<std::vector<KnownToken>> list();
  /// kNotFound
  net::Task<void> revoke(std::string id);
  /// kNotFound: there is none of that id, or the secret is another one. kDenied: it has ended. Whether a use is
  /// left is for `use` to say: who repeats what he was given needs none.
  net::Task<KnownToken> find(std::string id, std::string secret, WallTime now);
  /// One use less; two nodes never take the same one. kDenied: none is left.
  net::Task<void> use(std::string id, WallTime now);
  /// Removes what has ended.
  net::Task<void> forget(WallTime now);

 private:
  metadata::Settings settings_;
};

/// Why nobody joins by it now; "": it is good.
std::string why_not(const KnownToken& token, WallTime now);

}  // namespace kraken::access
