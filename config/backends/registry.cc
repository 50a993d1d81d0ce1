#include "config/backends/registry.h"

#include <fmt/format.h>

#include "config/host_list.h"

namespace kraken::config {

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
    wrong.emplace_back("has an invalid credsStore; use the name after docker-credential-, such as ecr-login");
  if (const auto realms = HostList::parse(registry.realms); !realms)
    wrong.push_back("has invalid realms: " + realms.error().detail);
  return wrong;
}

BackendCheck check(RegistryBackend& registry, const std::string& type) {
  BackendCheck out{.name = "registry:" + registry.address, .wrong = check_security(registry)};
  if (registry.address.empty()) out.wrong.push_back(fmt::format("of type {} requires `address`", type));
  out.web_address("address", registry.address);
  return out;
}

}  // namespace kraken::config
