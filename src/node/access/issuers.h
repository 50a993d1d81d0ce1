#pragma once
// Tokens of outside issuers (`access.issuers`): who asks, and his groups, as somebody else's token service says it.
//
// Whom to believe comes from the configuration alone: a token names one of the keys that were fetched from there, and
// nothing that a token brings along is a key, unless `certificates` vouches for it. Keys are fetched hourly, and once a
// minute at most for a token whose key is not known; where that fails the old ones stay. Threads: any.

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "config/access.h"
#include "http/client.h"
#include "src/base/ttl_cache.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/node/access/jwks.h"
#include "src/node/access/tokens.h"

namespace kraken::access {

class Issuers {
 public:
  /// `pool` outlives it. `authorities`: whom to trust besides the system's where keys are fetched.
  Issuers(net::FilePool& pool, std::vector<net::PemFile> authorities);
  ~Issuers();

  /// From now on. kInvalidArgument: a file of certificates cannot be read; then nothing changes. Blocks.
  Result<> take(const std::vector<config::Issuer>& issuers);
  /// Whether the text is a token that says to be of one of them.
  bool is_theirs(std::string_view text) const;
  /// Where clients are sent for a token, and what they ask there for: the first that has such a place; else "".
  struct Desk {
    std::string realm;
    std::string service;
  };
  Desk desk() const;

  /// The subject is "user:<issuer>/<user>", and behind it "group:<name>" for each of his groups. kDenied: why not.
  /// One that has ended is none, unless it was good within `grace`.
  net::Task<Token> read(std::string text, WallTime now, std::chrono::seconds grace);
  /// The same of one that was read a moment ago.
  std::optional<Token> known(const std::string& text, WallTime now) const { return known_.find(key_of(text), now); }
  /// For a node's token that was exchanged for an issuer's: whether that issuer still has the same settings.
  bool vouches_for(const Token& token) const;
  /// Reads key files again, and downloads keys that are an hour old.
  net::Task<void> renew();

 private:
  struct Issuer;
  std::string key_of(const std::string& text) const;
  std::shared_ptr<Issuer> find(std::string_view name) const;
  /// Once a minute at most; who comes meanwhile waits for the one under way.
  net::Task<void> fetch_soon(std::shared_ptr<Issuer> issuer);
  net::Task<void> fetch(std::shared_ptr<Issuer> issuer);
  net::Task<std::string> load_key_set(config::Issuer issuer);
  net::Task<std::string> download(config::Issuer issuer, std::string address);
  Result<Token> check(const Issuer& issuer, std::string_view text, WallTime now) const;

  net::FilePool& pool_;
  const std::vector<net::PemFile> authorities_;
  http::Client client_;
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<Issuer>> issuers_;
  std::atomic<std::uint64_t> generation_{0};  // of the issuers and their keys; part of the keys of known_
  TtlCache<Token> known_{CacheKind::kIssuerTokens};
};

}  // namespace kraken::access
