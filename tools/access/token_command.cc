// kraken token: passwords for programs.

#include <CLI/CLI.hpp>

#include "config/values.h"
#include "src/base/human.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

struct TokenArguments {
  std::string name, may, ttl, overlap = "0s";
  std::vector<std::string> on;
};

using TokenRoute = api::Typed<api::Teams::Robot, teams::Applied>;

Result<int> change_token(const std::shared_ptr<TokenArguments>& arguments, const TokenRoute& route,
                         const AdminSession& cluster) {
  const auto& [name, may, ttl, overlap, on] = *arguments;
  KR_TRY(const auto applied, cluster.call(route({name, may, fmt::to_string(fmt::join(on, ",")), ttl, overlap})));
  if (!applied.expires) return print_removed(cluster, "token", applied, "Removed token " + name + "\n");
  fmt::print(stderr, "Log in as {} with this password until {}. It is not shown again.\n", name,
             to_rfc3339(*applied.expires));
  if (route.methods.has(api::kPatch)) {
    const double seconds = in_seconds(config::parse_duration(overlap).value_or(Duration()));
    fmt::print(stderr, "The previous one {}.\n",
               seconds > 0 ? "works for at most another " + human_duration(seconds) : "no longer works");
  }
  return print_applied(cluster, "token", applied, applied.secret + "\n");
}

Result<int> list_tokens(const AdminSession& cluster) {
  KR_TRY(const auto list, cluster.call(api::kTeams.tokens()));
  std::vector<std::vector<std::string>> rows{
      {"NAME", "PERMISSIONS", "REPOSITORIES", "CREATOR", "EXPIRES", "LAST USED"}};
  for (const access::Robot& one : list.tokens)
    rows.push_back({one.name, fmt::to_string(fmt::join(one.may, ",")), fmt::to_string(fmt::join(one.on, ",")),
                    one.creator, to_rfc3339(one.expires) + (one.expires <= system_clock().wall() ? " (expired)" : ""),
                    one.last_used.empty() ? "never" : one.last_used});
  cluster.print_message("tokens", list, format_table(rows));
  return kExitOk;
}

}  // namespace

void add_token(CLI::App& app, Invocation& invocation) {
  CLI::App* token = add_command(app, "token", "Manage robot tokens, which programs use as passwords", kAccessGroup);
  token->require_subcommand(1);
  const auto arguments = std::make_shared<TokenArguments>();
  const auto add = [&](const std::string& verb, const char* help, const TokenRoute& route, const char* example) {
    CLI::App* command =
        add_admin_command(*token, invocation, verb, help, std::bind_front(change_token, arguments, route));
    command->add_option("name", arguments->name, "Name of the token, unique in the cluster")->required();
    return command->footer(fmt::format("Example:\n  kraken token {} team-a-ci{}", verb, example));
  };
  CLI::App* create = add("create", "Create a token, and print its secret once", api::kTeams.create_token,
                         " --may push --on 'team-a/**' --ttl 90d");
  create->add_option("--may", arguments->may, "Comma-separated permissions: list, pull, push, overwrite, delete")
      ->required();
  create->add_option("--on", arguments->on, "Repository pattern; may be repeated")->type_name(kImageName)->required();
  create->add_option("--ttl", arguments->ttl, "Lifetime; 90d by default");
  CLI::App* rotate =
      add("rotate", "Replace the secret, and restart the lifetime", api::kTeams.rotate_token, " --overlap 2h");
  rotate->add_option("--overlap", arguments->overlap,
                     "How long the previous secret still works; by default it ends at once");
  rotate->add_option("--ttl", arguments->ttl, "Change the lifetime");
  add("rm", "Remove a token", api::kTeams.remove_token, "");
  add_admin_command(*token, invocation, "ls", "List the tokens that you administer", list_tokens)
      ->footer("Example:\n  kraken token ls");
}

}  // namespace kraken::tools
