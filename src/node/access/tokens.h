#pragma once
// What a client gets for its password and shows with each request: a JSON Web Token that a node has signed. It says who
// asks, and at most what; what he may do is looked up at each request.
//
// Nodes keep nothing about tokens and do not ask each other: each signs with the key of its certificate, which is in
// the token, and takes those of every node of its cluster. Threads: any.

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "http/need.h"
#include "src/base/ttl_cache.h"
#include "src/net/certificates.h"
#include "src/registry/auth/jwt.h"

namespace kraken::access {

/// One repository, as clients ask for it: "repository:team-a/app:pull,push".
struct Scope {
  std::string repository;
  std::vector<std::string> actions;  // "pull", "push", "delete"

  bool covers(http::Verb verb, std::string_view name) const;
  auto owned() const { return std::tie(repository, actions); }
};

/// Of the values of `scope`, each one or several with blanks between; what is none of ours is left out. kTooLarge
/// beyond 32.
Result<std::vector<Scope>> parse_scopes(const std::vector<std::string>& values);
/// Those of a token's claim `access`, as docker's registries know it.
std::vector<Scope> scopes_in(const nlohmann::json& claims);
/// Whether that claim has the scope "registry:catalog".
bool has_catalog_scope(const nlohmann::json& claims);
/// The action that a token needs for it.
std::string_view action_for(http::Verb verb);

struct Token {
  std::string subject;  // as rules name it
  std::string mark;     // Passwords::mark_of, or the hash of a robot's secret
  std::vector<Scope> scopes;
  WallTime until;
  bool is_limited = true;              // to its scopes
  bool lists_catalog = true;           // may list repositories beyond its scopes
  std::string issuer = {};             // the fingerprint of the issuer's settings, if an issuer vouched for the subject
  bool is_login = false;               // a node's own credential for an issuer's subject; works as a password
  std::optional<WallTime> began = {};  // when a node accepted the issuer's token that it stems from
  std::optional<Duration> exchange_for = {};  // an issuer's token only: the lifetime of what a node gives for it
  bool outlasts_login = false;                // so that its holder does better to keep it

  bool covers(http::Verb verb, std::string_view repository) const;
  auto owned() const { return std::tie(subject, mark, scopes, issuer); }
};

inline constexpr std::chrono::minutes kTokenLasts{10};
inline constexpr std::chrono::hours kLoginLasts{1};

class Tokens {
 public:
  /// REQUIRES: a certificate of `kraken cert issue node`.
  explicit Tokens(std::shared_ptr<const net::Certificates> certificates);

  /// The name of the cluster, for which alone its tokens are.
  std::string service() const;
  Result<std::string> sign(const Token& token, WallTime now) const;
  /// kDenied: it is none of this cluster. One that has ended is none either, unless it was good within `grace`.
  Result<Token> read(const std::string& text, WallTime now, std::chrono::seconds grace = {}) const;
  /// The same, of one that was read before and is still good.
  std::optional<Token> known(std::string_view text, WallTime now, std::chrono::seconds grace)
      const;  /// Whether a node of this cluster has signed it. It may have expired or been revoked.
  bool is_own(std::string_view text) const;

 private:
  struct Verified {
    Token token;
    WallTime signer_expires;
  };
  std::string cache_key(std::string_view text) const;
  Result<Verified> verify(const std::string& text, WallTime now) const;
  const std::shared_ptr<const net::Certificates> certificates_;
  mutable TtlCache<Token> known_{CacheKind::kTokens};
};

}  // namespace kraken::access
