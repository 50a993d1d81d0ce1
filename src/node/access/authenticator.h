#pragma once
// Establishes who a caller is, by password, token or certificate. Threads: any.

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "http/admission.h"
#include "src/base/ttl_cache.h"
#include "src/node/access/issuers.h"
#include "src/node/access/passwords.h"
#include "src/node/access/robots.h"
#include "src/node/access/tokens.h"
#include "src/registry/auth/challenge.h"
#include "src/registry/auth/guesses.h"
#include "src/registry/auth/subject.h"

namespace kraken::access {

struct Caller {
  std::string subject{kAnyone};               // empty if the credentials were rejected
  std::string_view proof = "nothing";         // or "password", "token", "certificate"
  std::optional<Token> token = std::nullopt;  // limits what the subject may do
  std::string failure = {};                   // why the credentials were rejected
  std::string tried = {};                     // the user name of a wrong password
  std::chrono::seconds wait{};                // until the address may try another password
  std::string robot_secret = {};              // its hash
  std::optional<WallTime> until = {};         // of that secret

  std::string name() const { return subject.substr(0, subject.find(' ')); }
  bool is_limited() const { return token && token->is_limited; }
};

/// Where a request comes from.
struct Source {
  std::string address;
  std::string agent = {};  // the agent that received the request and reports the address; empty: this node did
};

class Authenticator {
 public:
  /// `pool` outlives it.
  Authenticator(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);

  /// By the Authorization header, or else by the certificate. A request that continues an upload may use a
  /// recently expired token.
  net::Task<Caller> identify(const http::Operation& head, Source source);
  /// `login` is "user:password". The password may be a robot's secret, an issuer's token, or the login made of one.
  net::Task<Caller> by_password(std::string login, Source source);
  /// The subject of a node of this cluster is "node:<label>".
  Caller by_certificate(const http::Way& way) const;

  /// Whether an Authorization header holds a token or robot secret of this cluster.
  bool is_own(const std::string& authorization) const;

  /// Whether the subject has shown a certificate or an issuer's token since this node started. The cluster has no list
  /// of those who could. Only the most recent are remembered.
  bool has_seen(const std::string& subject) const { return seen_.find(subject, WallTime()).has_value(); }

  Passwords& passwords() { return passwords_; }
  Robots& robots() { return robots_; }
  const Robots& robots() const { return robots_; }
  Issuers& issuers() { return issuers_; }
  const Tokens& tokens() const { return tokens_; }

 private:
  Caller noted(Caller caller) const;
  net::Task<Caller> by_issuer(std::string text, std::chrono::seconds grace);
  Caller by_token(Result<Token> token);
  /// None if it is no robot's secret. It cannot be guessed, so it needs no throttling.
  std::optional<Caller> by_robot_secret(std::string_view secret);

  const std::shared_ptr<const net::Certificates> certificates_;
  const Tokens tokens_;
  Passwords passwords_;
  Issuers issuers_;
  Robots robots_;
  Guesses guesses_;
  Guesses relayed_guesses_;  // per agent, because a compromised one could invent client addresses
  mutable TtlCache<bool> seen_{CacheKind::kSeenSubjects};
};

}  // namespace kraken::access
