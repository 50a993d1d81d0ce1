// kraken token: passwords for programs.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "tools/team_output.h"

namespace kraken::tools {
namespace {

struct TokenArguments {
  std::string name, may, ttl, overlap = "1d";
  std::vector<std::string> on;

  std::string target() const {
    return fmt::format("/rights/tokens?name={}&may={}&on={}&ttl={}&overlap={}", http::query_escape(name),
                       http::query_escape(may), http::query_escape(fmt::to_string(fmt::join(on, ","))),
                       http::query_escape(ttl), http::query_escape(overlap));
  }
};

Result<int> change_token(const std::shared_ptr<TokenArguments>& arguments, http::Method method,
                         const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call<teams::Applied>(method, arguments->target()));
  if (!applied.expires)
    return print_applied(cluster, "token", applied,
                         applied.warning.empty() ? "Removed token " + arguments->name + "\n" : "");
  fmt::print(stderr, "Log in as {} with this password until {}. It is not shown again.\n", arguments->name,
             to_rfc3339(*applied.expires));
  if (method == http::Method::kPatch)
    fmt::print(stderr, "The previous one works for at most another {}.\n", arguments->overlap);
  return print_applied(cluster, "token", applied, applied.secret + "\n");
}

Result<int> list_tokens(const AdminSession& cluster) {
  KR_TRY(const auto list, cluster.call<teams::RobotList>(http::Method::kGet, "/rights/tokens"));
  std::vector<std::vector<std::string>> rows{
      {"NAME", "PERMISSIONS", "REPOSITORIES", "CREATOR", "EXPIRES", "LAST USED"}};
  for (const access::Robot& one : list.tokens)
    rows.push_back({one.name, fmt::to_string(fmt::join(one.may, ",")), fmt::to_string(fmt::join(one.on, ",")),
                    one.creator, to_rfc3339(one.expires) + (one.expires <= system_clock().wall() ? " (expired)" : ""),
                    one.last_used.empty() ? "never" : one.last_used});
  print_message(cluster, "tokens", list, format_table(rows));
  return kExitOk;
}

}  // namespace

void add_token(CLI::App& app, Invocation& invocation) {
  CLI::App* token = add_command(app, "token", "Manage robot tokens, which programs use as passwords");
  token->require_subcommand(1);
  const auto arguments = std::make_shared<TokenArguments>();
  const auto add = [&](const std::string& verb, const char* help, http::Method method, const char* example) {
    CLI::App* command = add_admin_command(*token, invocation, verb, help,
                                          std::bind_front(change_token, arguments, method), Asked::kCatalog);
    command->add_option("name", arguments->name, "Name of the token, unique in the cluster")->required();
    return command->footer(fmt::format("Example:\n  kraken token {} team-a-ci{}", verb, example));
  };
  CLI::App* create = add("create", "Create a token, and print its secret once", http::Method::kPut,
                         " --may push --on 'team-a/**' --ttl 90d");
  create->add_option("--may", arguments->may, "Comma-separated permissions: list, pull, push, overwrite, delete")
      ->required();
  create->add_option("--on", arguments->on, "Repository pattern; may be repeated")->required();
  create->add_option("--ttl", arguments->ttl, "Lifetime; 90d by default");
  CLI::App* rotate =
      add("rotate", "Print a new secret, and restart the lifetime", http::Method::kPatch, " --overlap 2h");
  rotate->add_option("--overlap", arguments->overlap, "How long the previous secret still works; 1d by default");
  rotate->add_option("--ttl", arguments->ttl, "Change the lifetime");
  add("rm", "Remove a token", http::Method::kDelete, "");
  add_admin_command(*token, invocation, "ls", "List the tokens that you administer", list_tokens, Asked::kCatalog)
      ->footer("Example:\n  kraken token ls");
}

}  // namespace kraken::tools
