#include "config/backends/registry.h"

#include <fmt/format.h>

#include "config/as.h"
#include "config/registry_name.h"

namespace kraken::config {
namespace {

Binding named_files(std::vector<NamedFile>& files) {
  std::vector<Tree> printed;
  for (const NamedFile& file : files) printed.emplace_back().at_path("path") = Tree::text(file.path);
  return as::files(std::move(printed), [&files](const std::string& path) { files.push_back({path}); });
}

}  // namespace

std::vector<std::string> RegistryBackend::hosts() const {
  std::vector<std::string> all{canonical_host(host.empty() ? address : host)};
  for (const std::string& alias : aliases) all.push_back(canonical_host(alias));
  return all;
}

Fields fields(RegistryBackend& registry) {
  return {
      {"address", as::text(registry.address), "The registry, as `[http://]HOST[:PORT][/PREFIX]`."},
      {"timeout", as::duration(registry.timeout), "Time until a response must begin; 0 is 30s, and 5m for a layer."},
      {"strip_prefix", as::text(registry.strip_prefix), "Prefix removed from repository names."},
      {"aliases", as::separated(as::list(registry.aliases)), "Other hosts by which `?ns=` selects this upstream."},
      {"keep_deleted_tags", as::flag(registry.keep_deleted_tags), "Keep serving tags that the upstream has deleted."},
      {"security.basic.username", as::text(registry.username), "User name."},
      {"security.basic.password", as::secret(registry.password.text), "Password."},
      {"security.basic.password_file", as::path(registry.password_file), "File with the password."},
      {"security.basic.identitytoken", as::secret(registry.identity_token.text), "Token that replaces the password."},
      {"security.credsStore", as::text(registry.credential_helper), "Runs `docker-credential-NAME` for the login."},
      {"security.realms", host_list_binding(registry.realms), "Token servers in other domains that may get the login."},
      {"security.passthrough", as::flag(registry.passthrough),
       "Serve private images to clients whose pull secret the registry accepts."},
      {"security.tls.ca", as::path(registry.ca), "PEM file of an additional CA."},
      {"security.tls.cas", named_files(registry.cas), "More such files."},
      {"security.tls.name", as::text(registry.tls_name), "Name required in the certificate. If empty, the host."},
      {"security.tls.client.disabled", as::flag(registry.plain), "Connect without TLS."},
      {"security.tls.client.cert.path", as::path(registry.certificate), "PEM file with the client certificate."},
      {"security.tls.client.key.path", as::path(registry.key), "PEM file with its private key."},
      {"security.tls.client.passphrase.path", as::path(registry.passphrase), "File with the key's passphrase."},
  };
}

std::vector<std::string> check_security(const RegistryBackend& registry) {
  std::vector<std::string> wrong;
  if (!registry.password_file.empty() && !registry.password.text.empty())
    wrong.emplace_back("sets both password and password_file; remove one");
  const bool has_password = !registry.password.text.empty() || !registry.password_file.empty();
  const bool has_other_login = !registry.identity_token.text.empty() || !registry.credential_helper.empty();
  if (has_password && registry.username.empty()) wrong.emplace_back("has a password but no username");
  if (!registry.username.empty() && !has_password && !has_other_login)
    wrong.emplace_back("has a username but no password; add one, in quotes if it starts with a symbol");
  if (registry.credential_helper.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    wrong.emplace_back(
        "has an invalid credsStore or credential_helper; use the name after docker-credential-, such as ecr-login");
  return wrong;
}

BackendCheck check(RegistryBackend& registry, const std::string& type) {
  BackendCheck out{.name = "registry:" + registry.address, .wrong = check_security(registry)};
  if (registry.address.empty()) out.wrong.push_back(fmt::format("of type {} requires `address`", type));
  out.web_address("address", registry.address);
  return out;
}

}  // namespace kraken::config
