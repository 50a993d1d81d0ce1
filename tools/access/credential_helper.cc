#include "tools/access/credential_helper.h"

#include <iostream>
#include <nlohmann/json.hpp>

#include "config/host.h"
#include "src/net/resolver.h"
#include "tools/access/sso.h"
#include "tools/client/target.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

Result<nlohmann::json> credentials_for(const std::string& server) {
  const std::string address = server.substr(server.contains("://") ? server.find("://") + 3 : 0);
  const auto target = client::parse_target(address.substr(0, address.find('/')), 0);
  auto login = target ? saved_login(target->host, target->port) : std::nullopt;
  if (!login) return fail(Code::kNotFound, "{}", kCredentialsNotFound);
  KR_CHECK(refresh(*login));
  const auto [user, password] = login->basic();
  return nlohmann::json{{"ServerURL", server}, {"Username", user}, {"Secret", password}};
}

}  // namespace

int run_credential_helper(std::string_view action) {
  net::resolver().be_patient();
  Result<nlohmann::json> result =
      fail(Code::kUnsupported, "this helper supports get and list; use `kraken login` and `kraken logout`");
  if (std::string server; action == "get" && std::cin >> server) result = credentials_for(server);
  if (action == "list") {
    result = nlohmann::json::object();
    for (const Login& login : saved_logins()) (*result)[login.host] = login.basic().first;
  }
  fmt::print("{}\n", result ? result->dump() : result.error().detail);
  return result ? kExitOk : kExitFailed;
}

}  // namespace kraken::tools
