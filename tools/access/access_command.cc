// kraken explain access: why somebody may do something.

#include <CLI/CLI.hpp>

#include "config/load.h"
#include "src/node/access/explain.h"
#include "tools/access/rights.h"
#include "tools/command.h"
#include "tools/diagnose/commands.h"
#include "tools/host_config.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string file;
  std::string subject;
  std::string repository;
  std::string verb;
  std::string host;
  std::vector<std::string> groups;
};

/// By all that counts there: its configuration, and the cluster's own users and rights.
Result<api::Explanation> ask_node(const Words& words) {
  return AdminSession(words.host).call(api::kPermissions.explain({words.subject, words.repository, words.verb}));
}

int print_explanation(const Result<api::Explanation>& answer) {
  if (!answer) return report(answer.error(), "explain access");
  for (const auto& line : answer->lines) fmt::print("{}\n", with_pod_names(line));
  return answer->allowed ? kExitOk : kExitFailed;
}

int explain_access(Words words) {
  for (const std::string& group : words.groups)
    words.subject += (group.starts_with("group:") ? " " : " group:") + access::escape_name(group);
  if (!words.host.empty() || words.file.empty()) return print_explanation(ask_node(words));
  config::LoadOptions options = service_options(words.file);
  const auto loaded = config::load_node(options);
  if (!loaded) return report(loaded.error()), kExitConfig;
  if (!loaded->config.access.is_on()) {
    fmt::print("yes: authentication is disabled in {}, so all requests are allowed\n", words.file);
    return kExitOk;
  }
  const auto& configured = loaded->config.access.rules;
  const auto rules = access::Rules::make(configured.empty() ? access::rules_of_new_cluster() : configured, {},
                                         loaded->config.access.issuers);
  if (!rules) return report(rules.error()), kExitConfig;
  const access::Explanation found =
      access::explain(*rules, words.subject, *access::verb_of(words.verb), words.repository);
  for (const std::string& line : found.lines) fmt::print("{}\n", with_pod_names(line));
  return found.is_allowed ? kExitOk : kExitFailed;
}

}  // namespace

void add_explain(CLI::App& app, Invocation& invocation) {
  CLI::App* explain = add_command(app, "explain", "Explain an access decision or a slow pull", kMonitorGroup);
  explain->require_subcommand(1);
  add_explain_pull(*explain, invocation);
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_command(*explain, "access", "Show the rule that allows an action, or the closest rule if it is denied");
  command->add_option("--as", words->subject, "Subject to check: user:NAME, robot:NAME, agent:LABEL or anyone")
      ->type_name("SUBJECT")
      ->required();
  command->add_option("--group", words->groups, "A group from the subject's issuer; may be repeated");
  command->add_option("--repository", words->repository, "Repository name, such as team/app")
      ->type_name(kImageName)
      ->required();
  command->add_option("--verb", words->verb, "Permission to check")
      ->required()
      ->check(CLI::IsMember({"list", "pull", "push", "overwrite", "delete", "preheat", "admin"}));
  command->add_option("-c,--config", words->file,
                      "Read the rules from this node configuration file instead of a running node");
  add_host_option(*command, words->host,
                  "Query this node (HOST[:ADMIN_PORT]), which includes rules from `kraken grant`");
  command->footer(
      "Example:\n"
      "  kraken explain access --as user:alice --repository team-a/app --verb push\n\n"
      "Exits with 1 if the action is denied.");
  command->callback([&invocation, words] { invocation.run = [words] { return explain_access(*words); }; });
}

}  // namespace kraken::tools
