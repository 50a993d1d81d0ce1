#include "tools/images/registry_access.h"

#include "config/host.h"
#include "tools/access/docker_credentials.h"
#include "tools/access/sso.h"
#include "tools/caller.h"
#include "tools/ports.h"

namespace kraken::tools {

Result<std::unique_ptr<client::Registry>> connect_registry(client::Target target, Repository repository,
                                                           net::Servers servers, Duration timeout) {
  using client::Scheme;
  client::Credentials credentials{.servers = servers};
  auto login = login_for(target);
  if (login) KR_CHECK(refresh(*login));
  const bool is_local = config::is_loopback(target.host);
  if (!login && cli_tls().client.key.path.empty() && (is_local || target.scheme != Scheme::kHttp)) {
    KR_TRY(login, docker_login(target, repository.str()));
    credentials.is_login_local = is_local;
    // As the runtime does: the agent takes plain HTTP on loopback, and its CA may be for root alone.
    if (login && login->ca.empty() && target.may_fall_back() && target.port == Ports().agent)
      target.scheme = Scheme::kHttp;
  }
  if (!login) {
    credentials.is_login_local = false;
    login = Caller().login_of_cluster(target);
    if (login) KR_CHECK(refresh(*login));
  }
  KR_TRY(credentials.tls, tls_to(target, servers, login ? std::optional(login->ca) : std::nullopt));
  if (login && target.scheme != Scheme::kHttp) {
    KR_TRY(credentials.login_tls, tls_for(*login));
  }
  if (login) {
    const auto [user, password] = login->basic();
    credentials.login = {.username = user, .password = password};
  }
  return client::Registry::connect(target, std::move(repository), credentials, timeout);
}

}  // namespace kraken::tools
