// kraken login, kraken logout

#include "src/api/admin.h"
#include "src/api/registry.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/core/base64.h"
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

  void declare(Options& options) {
    options.add("-u,--username,user", user, arg::text("USERNAME"), "User name");
    options.add("--sso", sso, "Sign on in a browser, with the cluster's identity provider").excludes("--username");
    options.host(host, "Log in to this node (HOST[:REGISTRY_PORT])");
    options.add("--ca", ca, arg::kFile,
                "Trust this CA file. Defaults to KRAKEN_CA, then a CA that this host already trusts, then the "
                "cluster's own once you confirm its fingerprint");
    options.add("--token", token, arg::text("TOKEN"), "Confirm the cluster's CA by this join token, which is not sent")
        .environment("KRAKEN_TOKEN");
    options.refuse_if([this] { return !sso && user.empty(); }, "login: specify a user name, or --sso");
  }
};

/// Returns the line that confirms it.
Result<std::string> verify_and_save(const LoginArguments& arguments) {
  Caller caller;
  KR_TRY(Target node, find_asked(caller, arguments.host, ServerKind::kPush));
  if (const auto url = parse_target(arguments.host, client::kHttpsPort);
      arguments.host.starts_with("https://") && url && caller.reaches(*url, std::chrono::seconds(2)))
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
  return fmt::format("Logged in to {} as {}; the credentials are stored unencrypted in {}\n", node.host, user, file);
}

Outcome log_in(const LoginArguments& arguments) {
  const auto done = verify_and_save(arguments);
  if (!done) return failure(done.error(), "login");
  return Value{*done};
}

struct CurrentUser {
  std::optional<std::string> subject{};  // There is none if authentication is off.
  std::string address{};
  void fields(this auto& s, auto each) { KR_ADDED(subject, address) }
};

Outcome show_identity(const AdminSession& cluster) {
  KR_TRY(CurrentUser user, cluster.call_as<CurrentUser>(api::Request(api::kConsole.session)));
  user.address = fmt::format("{}:{}", cluster.node.host, cluster.node.port);
  const std::string subject = user.subject ? printable(*user.subject) : "Anyone, since authentication is off,";
  return cluster.document("whoami", user, fmt::format("{} at {}\n", subject, user.address));
}

struct LogoutArguments {
  std::string host;

  void declare(Options& options) {
    options.add("--host", host, arg::kHost, "Log out only from this cluster (HOST), instead of from all");
  }
};

Outcome log_out(const LogoutArguments& arguments) {
  const auto target = client::parse_target(arguments.host, 0);
  const auto done = forget_logins(target ? target->host : arguments.host);
  forget_unused_authorities();
  return outcome_of(done, "logout");
}

}  // namespace

Commands login_commands() {
  return {command<log_in, LoginArguments>(
              "login", "Verify a password or token from standard input, and save it for later commands",
              "Example:\n  kraken login alice --host 10.0.0.1:5000\n\n"
              "The password is sent only to that host and its cluster's nodes, over TLS with a trusted CA."),
          command<show_identity>("whoami", "Show the user and address that commands use", "Example:\n  kraken whoami"),
          command<log_out, LogoutArguments>("logout", "Delete the credentials saved by `kraken login`",
                                            "Example:\n  kraken logout")};
}

}  // namespace kraken::tools
