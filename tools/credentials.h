#pragma once
// The credentials that subcommands present, and the CAs that they trust. Threads: main.

#include <memory>
#include <optional>
#include <string>

#include "src/base/file.h"
#include "src/net/certificates.h"

namespace kraken::tools {

/// What `kraken login` saves.
struct Login {
  std::string host;
  std::string authorization;  // the header's value
  std::string ca;             // a file; empty: the system's CAs
  // After single sign-on:
  std::string token_endpoint = {}, client_id = {}, refresh_token = {};

  /// User name and password.
  std::pair<std::string, std::string> basic() const;
};

/// Held while the saved login is read and replaced.
Result<UniqueFd> lock_login();

std::optional<Login> saved_login();
/// Returns the path of the file, which only its owner can read.
Result<std::string> save_login(const Login& login);
/// kNotFound if there is none.
Result<> forget_login();

/// For connections that carry the login: no client certificate, and never plain HTTP or an enrolled agent.
Result<std::shared_ptr<const net::TlsClient>> tls_for(const Login& login);

/// The CAs from KRAKEN_CA and the certificate from KRAKEN_CERT. Each defaults to that of this host's node or agent.
config::Tls cli_tls();
/// Null without a usable CA. Warns on standard error about files that cannot be used.
std::shared_ptr<const net::Certificates> cli_certificates();

/// The first line of standard input. A terminal gets a prompt and no echo.
std::string read_password();

}  // namespace kraken::tools
