#include "tools/images/registry_access.h"

#include <tuple>

#include "config/host.h"
#include "tools/access/docker_credentials.h"
#include "tools/access/sso.h"
#include "tools/caller.h"
#include "tools/ports.h"

namespace kraken::tools {
namespace {

using client::Scheme;

/// An identity token is also sent as the password, which nodes take without a request for a token.
backend::RegistryCredentials::Value value_of_login(const SavedCredential& saved) {
  if (!saved.registry_token.empty()) return {.password = saved.registry_token};
  return {.username = saved.user,
          .password = saved.identity_token.empty() ? saved.password : saved.identity_token,
          .identity_token = saved.identity_token};
}

Result<client::Credentials> credentials_of(client::Target& target, const Repository& repository, net::Servers servers) {
  const config::Tls own = cli_tls(), files = with_docker_certificates(own, target);
  const bool is_local = config::is_loopback(target.host);
  auto login = login_for(target);
  std::optional<SavedCredential> dockers;
  if (!login && own.client.key.path.empty() && (is_local || target.scheme != Scheme::kHttp)) {
    KR_TRY(dockers, docker_login(target, repository.str()));
  }
  if (!login && !dockers) login = Caller().login_of_cluster(target);
  // As the runtime does: the agent takes plain HTTP on loopback, and its CA may be for root alone.
  if (dockers && files.cas.empty() && target.may_fall_back() && target.port == Ports().agent)
    target.scheme = Scheme::kHttp;

  client::Credentials credentials{.servers = servers};
  std::optional<std::string> login_ca;
  if (login) {
    KR_CHECK(refresh(*login));
    KR_TRY(credentials.login_tls, tls_for(*login));
    std::tie(credentials.login.username, credentials.login.password) = login->basic();
    login_ca = login->ca;
  } else if (dockers) {
    if (target.scheme != Scheme::kHttp) {
      KR_TRY(credentials.login_tls, tls_with(files, net::Servers::kNamed));
    }
    credentials.login = value_of_login(*dockers);
    credentials.is_login_local = is_local;
    credentials.is_login_for_host = true;
    login_ca = "";
  }
  const bool uses_dockers_files =
      target.scheme != Scheme::kHttp && (files.cas != own.cas || files.client.key.path != own.client.key.path);
  KR_TRY(credentials.tls, uses_dockers_files ? tls_with(files, servers) : tls_to(target, servers, login_ca));
  KR_TRY(credentials.host_tls, tls_by_host_name(files.cas));
  return credentials;
}

}  // namespace

std::uint16_t registry_port(const client::Target& registry, const std::string& repository, std::uint16_t usual) {
  constexpr Duration kProbeTimeout = std::chrono::seconds(2);
  const Ports ports;
  const std::string& host = registry.host;
  if (config::is_loopback(host) || registry.scheme == Scheme::kHttp) return usual;
  if (const auto login = saved_login(host, 0); login && login->port != 0 && login->port != ports.admin) {
    const bool may_have_agent = usual == ports.agent && !ports.is_load_balancer(login->port);
    return may_have_agent ? usual : login->port;
  }
  Caller caller;
  if (caller.reaches({host, usual}, kProbeTimeout)) return usual;
  // An error may hide a login for that port, and connect_registry reports it.
  const auto saved = docker_login({host, client::kHttpsPort}, repository);
  const bool is_https = registry.scheme == Scheme::kHttps || !saved || saved->has_value() ||
                        caller.reaches({host, client::kHttpsPort}, kProbeTimeout).has_value();
  return is_https ? client::kHttpsPort : usual;
}

Result<std::unique_ptr<client::Registry>> connect_registry(client::Target target, Repository repository,
                                                           net::Servers servers, Duration timeout) {
  KR_TRY(const client::Credentials credentials, credentials_of(target, repository, servers));
  return client::Registry::connect(target, std::move(repository), credentials, timeout);
}

}  // namespace kraken::tools
