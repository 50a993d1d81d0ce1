#include "tools/registry_access.h"

#include "config/host.h"
#include "src/core/base64.h"
#include "tools/credentials.h"

namespace kraken::tools {

Result<std::unique_ptr<client::Registry>> connect_registry(const client::Target& target, Repository repository,
                                                           net::Servers servers, Duration timeout) {
  client::Credentials credentials{.servers = servers, .certificates = cli_certificates()};
  const auto login = std::getenv("KRAKEN_CERT") == nullptr ? saved_login() : std::nullopt;
  if (login && config::likeness(login->host, target.host) == config::Likeness::kSame) {
    KR_TRY(credentials.login_tls, tls_for(*login));
    const std::string both = from_base64(login->authorization.substr(login->authorization.find(' ') + 1)).value_or("");
    credentials.login = {.username = both.substr(0, both.find(':')), .password = both.substr(both.find(':') + 1)};
  }
  return client::Registry::connect(target, std::move(repository), credentials, timeout);
}

}  // namespace kraken::tools
