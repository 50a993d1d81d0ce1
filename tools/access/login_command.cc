// kraken login, kraken logout

#include <CLI/CLI.hpp>

#include "src/access/subject.h"
#include "src/access/tokens.h"
#include "src/api/registry.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "tools/access/sso.h"
#include "tools/asked.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct LoginArguments {
  std::string host;
  std::string user;
  std::string ca;
  bool sso = false;
};

/// `unsupported` explains a 404.
Result<std::string> get_as(Caller& caller, const Target& node, const Login& login, const http::Route& route,
                           const char* unsupported) {
  http::ClientRequest request{
      .host = node.host, .port = node.port, .target = std::string(route.path), .headers = {}, .body = {}};
  if (!login.authorization.empty()) request.headers.set("Authorization", login.authorization);
  KR_TRY(request.tls, tls_for(login));
  KR_TRY(const Reply reply, caller.call(std::move(request)));
  if (reply.status == 404) return fail(Code::kUnsupported, "{} on {}", unsupported, node.host);
  if (reply.status != 200) return std::unexpected(error_of(reply, node.host));
  return reply.body;
}

Result<> log_in(const LoginArguments& arguments) {
  Caller caller;
  KR_TRY(const Target node, find_asked(caller, arguments.host, Asked::kPush));
  Login login{.host = node.host,
              .authorization = arguments.sso ? "" : "Basic " + base64(arguments.user + ":" + read_password()),
              .ca = arguments.ca};
  if (const auto cas = cli_tls().cas; login.ca.empty() && !cas.empty()) login.ca = cas.front();
  if (!login.ca.empty()) login.ca = std::filesystem::absolute(login.ca);

  if (arguments.sso) {
    KR_TRY(const std::string settings,
           get_as(caller, node, login, api::kCredentials.sso, "no entry of access.issuers has a client_id"));
    KR_CHECK(sign_on(login, settings));
  }
  KR_TRY(const std::string token, get_as(caller, node, login, api::kCredentials.token, "authentication is disabled"));
  const auto claims = access::unverified_claims(text_at(nlohmann::json::parse(token, nullptr, false), "token"));
  const std::string user = arguments.sso ? access::Subject::parse(text_at(claims, "sub")).name : arguments.user;
  KR_TRY(const std::string file, save_login(login));
  fmt::print("Logged in to {} as {}; the credentials are stored unencrypted in {}\n", node.host, user, file);
  return {};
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
                    "Trust this CA file. Defaults to KRAKEN_CA, then this host's configuration, then the system's CAs");
  login->footer(
      "Example:\n  kraken login alice --host 10.0.0.1 --ca ca.crt\n\nThe password is sent only to that host, and only "
      "over TLS.");
  login->callback([&invocation, arguments] {
    if (!arguments->sso && arguments->user.empty())
      throw CLI::ValidationError("login", "specify a user name, or --sso");
    invocation.run = [arguments] {
      const auto done = log_in(*arguments);
      return done ? int{kExitOk} : report(done.error(), "login");
    };
  });

  CLI::App* logout = add_command(app, "logout", "Delete the credentials saved by `kraken login`", kAccessGroup);
  logout->footer("Example:\n  kraken logout");
  logout->callback([&invocation] {
    invocation.run = [] {
      const auto done = forget_login();
      return done ? int{kExitOk} : report(done.error(), "logout");
    };
  });
}

}  // namespace kraken::tools
