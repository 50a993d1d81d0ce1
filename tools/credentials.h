#pragma once
// The credentials that subcommands present, and the CAs that they trust. Threads: main.

#include <memory>
#include <optional>
#include <string>

#include "src/base/file.h"
#include "src/net/certificates.h"
#include "tools/client/target.h"

namespace kraken::tools {

/// What `kraken login` saves.
struct Login {
  std::string host;
  std::string authorization;  // the header's value
  std::string ca;             // a file; empty: the system's CAs
  // After single sign-on:
  std::string token_endpoint = {}, client_id = {}, refresh_token = {}, client_secret = {};
  std::uint16_t port = 0;              // of the registry; 0: unknown
  std::string cluster = {};            // its name
  bool sends_secret_as_basic = false;  // and not in the form, to the provider

  /// User name and password.
  std::pair<std::string, std::string> basic() const;
};

/// Where logins are saved.
Result<std::filesystem::path> login_file();
/// Held while the saved login is read and replaced.
Result<UniqueFd> lock_login();

/// One for each cluster, the latest first.
std::vector<Login> saved_logins();
/// The one for that host. The port decides between several clusters there.
std::optional<Login> saved_login(std::string_view host, std::uint16_t port);
/// The saved login that a command presents there: none with KRAKEN_CERT, or for http://.
std::optional<Login> login_for(const client::Target& target);
/// The logins that a command may present to another host, if their CA verifies it as a node: those under a cluster's
/// own CA. None if the command has a certificate.
std::vector<Login> logins_for_other_nodes();
/// Replaces the cluster's login; a new one also becomes the latest. Returns the path of the file, which only its owner
/// can read. REQUIRES: lock_login.
Result<std::string> save_login(const Login& login, bool is_new);
/// Of that host, or all. kNotFound if there is none.
Result<> forget_logins(std::string_view host);

/// For connections that carry the login: no client certificate, and never plain HTTP or an enrolled agent.
Result<std::shared_ptr<const net::TlsClient>> tls_for(const Login& login);

/// The CAs from KRAKEN_CA and the certificate from KRAKEN_CERT. Each defaults to that of this host's node or agent, if
/// this user can read it.
config::Tls cli_tls();
/// For connections that carry no saved login. `login_ca` is that of a login to the same cluster, if there is one. Null,
/// for plain HTTP, only if the user wrote http://, or if nothing says that the server has TLS. A file that a variable
/// names and that cannot be used is an error.
Result<std::shared_ptr<const net::TlsClient>> tls_to(const client::Target& target, net::Servers servers,
                                                     const std::optional<std::string>& login_ca);

/// Trusts the system's CAs and those of `files`. Under a cluster's own CA, the server must have the nodes' name.
Result<std::shared_ptr<const net::TlsClient>> tls_with(config::Tls files, net::Servers servers);
/// For a server that is no node, such as a load balancer: it must have its host's name, from the system's CAs or one of
/// `cas`. A cluster's own CA does not count, because it also certifies agents' hosts. Shows no certificate.
Result<std::shared_ptr<const net::TlsClient>> tls_by_host_name(const std::vector<std::string>& cas);

/// The first line of standard input, as secret_of reads it. A terminal gets a prompt and no echo.
Result<std::string> read_password();

}  // namespace kraken::tools
