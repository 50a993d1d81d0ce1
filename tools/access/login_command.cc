// kraken login, kraken logout

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "src/api/admin.h"
#include "src/api/registry.h"
#include "src/base/printable.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "src/node/access/subject.h"
#include "src/node/access/tokens.h"
#include "tools/access/login_authority.h"
#include "tools/access/sso.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct LoginArguments {
  std::string host;
  std::string user;
  std::string ca;
  std::string token;
  bool sso = false;
};

Result<> log_in(const LoginArguments& arguments) {
  Caller caller;
  KR_TRY(Target node, find_asked(caller, arguments.host, Asked::kPush));
  if (const auto url = parse_target(arguments.host, 443);
      arguments.host.starts_with("https://") && url && caller.accepts(*url, std::chrono::seconds(2)))
    node = *url;
  Login login{.host = node.host, .authorization = {}, .ca = arguments.ca, .port = node.port};
  if (login.ca.empty()) {
    KR_TRY(login.ca, find_login_authority(caller, node, arguments.token));
  }
  if (!login.ca.empty()) login.ca = std::filesystem::absolute(login.ca);

  if (arguments.sso) {
    KR_TRY(const std::string settings,
           get_as(login, std::string(api::kCredentials.sso.path), "no entry of access.issuers has a client_id"));
    KR_CHECK(sign_on(login, settings));
  } else {
    KR_TRY(const std::string password, read_password());
    login.authorization = "Basic " + base64(arguments.user + ":" + password);
  }
  KR_TRY(const std::string subject, exchange(login));
  const std::string user = arguments.sso ? subject : arguments.user;
  KR_TRY(const UniqueFd lock, lock_login());
  KR_TRY(const std::string file, save_login(login, true));
  fmt::print("Logged in to {} as {}; the credentials are stored unencrypted in {}\n", node.host, user, file);
  return {};
}

Result<int> show_identity(const AdminSession& cluster) {
  KR_TRY(const std::string text, cluster.text(api::Request(api::kConsole.session)));
  const auto session = nlohmann::json::parse(text, nullptr, false);
  if (!session.is_object()) return fail(Code::kProtocol, "{} is not a kraken node", cluster.node.host);
  const nlohmann::json subject = session.value("subject", nlohmann::json());
  const std::string address = fmt::format("{}:{}", cluster.node.host, cluster.node.port);
  cluster.print(
      "whoami", {{"subject", subject}, {"address", address}},
      fmt::format("{} at {}\n",
                  subject.is_string() ? printable(subject.get<std::string>()) : "Anyone, since authentication is off,",
                  address));
  return kExitOk;
}

}  // namespace

void add_login(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<LoginArguments>();
  CLI::App* login = add_command(
      app, "login", "Verify a password or token from standard input, and save it for later commands", kAccessGroup);
  CLI::Option* user = login->add_option("-u,--username,user", arguments->user, "User name");
  login->add_flag("--sso", arguments->sso, "Sign on in a browser, with the cluster's identity provider")
      ->excludes(user);
  add_host_option(*login, arguments->host, "Log in to this node (HOST[:REGISTRY_PORT])");
  login->add_option("--ca", arguments->ca,
                    "Trust this CA file. Defaults to KRAKEN_CA, then a CA that this host already trusts, then the "
                    "cluster's own once you confirm its fingerprint");
  login->add_option("--token", arguments->token, "Confirm the cluster's CA by this join token, which is not sent")
      ->envname("KRAKEN_TOKEN");
  login->footer(
      "Example:\n  kraken login alice --host 10.0.0.1:5000\n\nThe password is sent only to that host and its "
      "cluster's nodes, over TLS with a trusted CA.");
  login->callback([&invocation, arguments] {
    if (!arguments->sso && arguments->user.empty())
      throw CLI::ValidationError("login", "specify a user name, or --sso");
    invocation.run = [arguments] {
      const auto done = log_in(*arguments);
      return done ? int{kExitOk} : report(done.error(), "login");
    };
  });

  add_admin_command(app, invocation, "whoami", "Show the user and address that commands use", show_identity,
                    kAccessGroup)
      ->footer("Example:\n  kraken whoami");

  CLI::App* logout = add_command(app, "logout", "Delete the credentials saved by `kraken login`", kAccessGroup);
  logout->footer("Example:\n  kraken logout");
  logout->add_option("--host", arguments->host, "Log out only from this cluster (HOST), instead of from all");
  logout->callback([&invocation, arguments] {
    invocation.run = [arguments] {
      const auto target = client::parse_target(arguments->host, 0);
      const auto done = forget_logins(target ? target->host : arguments->host);
      forget_unused_authorities();
      return done ? int{kExitOk} : report(done.error(), "logout");
    };
  });
}

}  // namespace kraken::tools
