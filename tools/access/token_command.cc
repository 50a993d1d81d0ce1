// kraken token: passwords for programs.

#include "config/values.h"
#include "src/base/human.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

struct TokenArguments {
  std::string name, may, ttl, overlap = "0s";
  std::vector<std::string> on;

  void declare(Options& options) {
    options.add("name", name, arg::kText, "Name of the token, unique in the cluster").required();
  }
  api::Teams::Robot request() const { return {name, may, fmt::to_string(fmt::join(on, ",")), ttl, overlap}; }
};

struct CreateTokenArguments : TokenArguments {
  void declare(Options& options) {
    TokenArguments::declare(options);
    options
        .add("--may", may, arg::text("PERMISSIONS"), "Comma-separated permissions: list, pull, push, overwrite, delete")
        .required();
    options.add("--on", on, arg::kImage, "Repository pattern; may be repeated").required();
    options.add("--ttl", ttl, arg::kPeriod, "Lifetime; 90d by default");
  }
};

struct RotateTokenArguments : TokenArguments {
  void declare(Options& options) {
    TokenArguments::declare(options);
    options.add("--overlap", overlap, arg::kPeriod,
                "How long the previous secret still works; by default it ends at once");
    options.add("--ttl", ttl, arg::kPeriod, "Change the lifetime");
  }
};

void tell_expiry(const std::string& name, const teams::Applied& applied) {
  if (applied.expires)
    fmt::print(stderr, "Log in as {} with this password until {}. It is not shown again.\n", name,
               to_rfc3339(*applied.expires));
}

Outcome create_token(const TokenArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.create_token(arguments.request())));
  tell_expiry(arguments.name, applied);
  return applied_change(cluster, "token", applied, applied.secret + "\n");
}

Outcome rotate_token(const TokenArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.rotate_token(arguments.request())));
  tell_expiry(arguments.name, applied);
  const double seconds = in_seconds(config::parse_duration(arguments.overlap).value_or(Duration()));
  fmt::print(stderr, "The previous one {}.\n",
             seconds > 0 ? "works for at most another " + human_duration(seconds) : "no longer works");
  return applied_change(cluster, "token", applied, applied.secret + "\n");
}

Outcome remove_token(const TokenArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.remove_token(arguments.request())));
  return applied_removal(cluster, "token", applied, "Removed token " + arguments.name + "\n");
}

Outcome list_tokens(const AdminSession& cluster) {
  KR_TRY(const auto list, cluster.call(api::kTeams.tokens()));
  Rows rows{{"NAME", "PERMISSIONS", "REPOSITORIES", "CREATOR", "EXPIRES", "LAST USED", "SOURCE"}};
  for (const access::Robot& one : list.tokens)
    rows.push_back({one.name + (one.disabled ? " (disabled)" : ""), fmt::to_string(fmt::join(one.may, ",")),
                    join_pod_names(one.on, ","), one.creator,
                    to_rfc3339(one.expires) + (one.expires <= system_clock().wall() ? " (expired)" : ""),
                    one.last_used.empty() ? "never" : one.last_used, one.source});
  return cluster.document("tokens", list, format_table(rows));
}

}  // namespace

Commands token_commands() {
  return {command_group("token", "Manage robot tokens, which programs use as passwords"),
          command<create_token, CreateTokenArguments>(
              "token create", "Create a token, and print its secret once",
              "Example:\n  kraken token create team-a-ci --may push --on 'team-a/**' --ttl 90d"),
          command<rotate_token, RotateTokenArguments>("token rotate", "Replace the secret, and restart the lifetime",
                                                      "Example:\n  kraken token rotate team-a-ci --overlap 2h"),
          command<remove_token, TokenArguments>("token rm", "Remove a token", "Example:\n  kraken token rm team-a-ci"),
          command<list_tokens>("token ls", "List the tokens that you administer", "Example:\n  kraken token ls")};
}

}  // namespace kraken::tools
