#pragma once
// Establishes who a caller is, by password, token or certificate. Threads: any.

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "http/admission.h"
#include "src/access/guesses.h"
#include "src/access/issuers.h"
#include "src/access/passwords.h"
#include "src/access/subject.h"
#include "src/access/tokens.h"

namespace kraken::access {

struct Caller {
  std::string subject{kAnyone};               // empty if the credentials were rejected
  std::string_view proof = "nothing";         // or "password", "token", "certificate"
  std::optional<Token> token = std::nullopt;  // limits what the subject may do
  std::string failure = {};                   // why the credentials were rejected
  std::string tried = {};                     // the user name of a wrong password
  std::chrono::seconds wait{};                // until the address may try another password

  bool is_limited() const { return token && token->is_limited; }
};

/// Where a request comes from.
struct Source {
  std::string address;
  std::string agent = {};  // the agent that received the request and reports the address; empty: this node did
};

/// What follows `scheme` in the Authorization header, or "".
std::string_view credentials(const http::RequestHead& head, std::string_view scheme);

class Authenticator {
 public:
  /// `pool` outlives it.
  Authenticator(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);

  /// By the Authorization header, or else by the certificate. `continues` accepts a recently expired token.
  net::Task<Caller> identify(const http::RequestHead& head, const http::Way& way, Source source, bool continues);
  /// `login` is "user:password". The password may be an issuer's token.
  net::Task<Caller> by_password(std::string login, Source source);
  /// The subject of a node of this cluster is "node:<label>".
  Caller by_certificate(const http::Way& way) const;

  Passwords& passwords() { return passwords_; }
  Issuers& issuers() { return issuers_; }
  const Tokens& tokens() const { return tokens_; }

 private:
  net::Task<Caller> by_issuer(std::string text, std::chrono::seconds grace);
  Caller by_token(Result<Token> token) const;

  const std::shared_ptr<const net::Certificates> certificates_;
  const Tokens tokens_;
  Passwords passwords_;
  Issuers issuers_;
  Guesses guesses_;
  Guesses relayed_guesses_;  // per agent, because a compromised one could invent client addresses
};

}  // namespace kraken::access
