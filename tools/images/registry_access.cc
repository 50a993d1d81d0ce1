#include "tools/images/registry_access.h"

#include <unistd.h>

#include "tools/access/docker_credentials.h"
#include "tools/access/sso.h"

namespace kraken::tools {

Result<std::unique_ptr<client::Registry>> connect_registry(const client::Target& target, Repository repository,
                                                           net::Servers servers, Duration timeout) {
  client::Credentials credentials{.servers = servers, .certificates = cli_certificates()};
  auto login = std::getenv("KRAKEN_CERT") == nullptr ? saved_login(target.host, target.port) : std::nullopt;
  if (login) KR_CHECK(refresh(*login));
  if (!login && ::access(cli_tls().client.key.path.c_str(), R_OK) != 0) login = docker_login(target);
  if (login) {
    KR_TRY(credentials.login_tls, tls_for(*login));
    const auto [user, password] = login->basic();
    credentials.login = {.username = user, .password = password};
  }
  return client::Registry::connect(target, std::move(repository), credentials, timeout);
}

}  // namespace kraken::tools
