// kraken retention: the rules that delete old tags and manifests.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "config/expression.h"
#include "config/values.h"
#include "src/api/messages/retention.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  bool dry_run = false;
  bool yes = false;
  api::Teams::Retention rule;
};

struct Sum {
  std::uint64_t tags = 0;
  std::uint64_t manifests = 0;
  bool more = false;
  std::string str() const {
    const auto count = [](std::uint64_t number, std::string_view what) {
      return fmt::format("{} {}{}", number, what, number == 1 ? "" : "s");
    };
    return count(tags, "tag") + " and " + count(manifests, "manifest");
  }
};

void show(const json& gone, Output output) {
  if (output == Output::kJson) {
    fmt::print("{}\n", gone.dump());
  } else {
    const std::string repository = gone.value("repository", "");
    const std::string manifest = gone.value("manifest", "");
    const std::string name = gone.contains("tag")
                                 ? fmt::format("{}:{} ({})", repository, gone.value("tag", ""), manifest)
                                 : fmt::format("{}@{}", repository, manifest);
    const std::string pulled =
        gone.contains("pulled_s") ? fmt::format(", pulled {} ago", human_duration(gone.value("pulled_s", 0.0))) : "";
    fmt::print("{}, {} {} ago{}\n", name, gone.contains("cached") ? "cached" : "pushed",
               human_duration(gone.value("pushed_s", 0.0)), pulled);
  }
  flush_output();
}

Result<Sum> ask_node(const AdminSession& cluster, const std::string& pattern, bool dry_run, Output output, bool shows) {
  Sum sum;
  const auto take = [&](const json& said) {
    if (said.contains("tags"))
      sum = {said.value("tags", sum.tags), said.value("manifests", sum.manifests), said.value("more", false)};
    else if (shows)
      show(said, output);
  };
  KR_CHECK(follow_job(
      cluster, pattern.empty() ? api::kUpkeep.retention({dry_run}) : api::kUpkeep.team_retention({pattern, dry_run}),
      "tags", take));
  return sum;
}

int run(const Words& words, const AdminSession& cluster) {
  const Output output = cluster.output;
  const bool asks = !words.dry_run && !words.yes;
  auto sum = ask_node(cluster, words.rule.repositories, words.dry_run || asks, output, true);
  if (!sum) return report(sum.error(), "retention run");
  if (asks && sum->tags + sum->manifests > 0) {
    const auto answer = confirm("Delete " + sum->str() + "?");
    if (!answer) return report(answer.error(), "retention run");
    if (!*answer) return report(Error{Code::kConflict, "nothing was deleted"});
    sum = ask_node(cluster, words.rule.repositories, false, output, false);
    if (!sum) return report(sum.error(), "retention run");
  }
  if (output != Output::kJson) fmt::print("{} {}\n", sum->str(), words.dry_run ? "would be deleted" : "deleted");
  if (sum->more) fmt::print(stderr, "kraken: more remain; run the command again\n");
  return sum->more && !words.dry_run ? kExitPartial : kExitOk;
}

/// The node checks the same, unless it is of 0.6.0.
Result<> check_new_rule(const api::Teams::Retention& rule, const AdminSession& cluster) {
  if (!rule.tags.empty()) KR_CHECK(config::check_expression(rule.tags));
  tasks::StoredRetention wanted{.repositories = rule.repositories, .tags = rule.tags, .newest = rule.newest};
  const auto read_period = [](const std::string& text, std::uint64_t& into) -> Result<> {
    if (text.empty()) return {};
    KR_TRY(const Duration period, config::parse_duration(text));
    into = static_cast<std::uint64_t>(period / std::chrono::seconds(1));
    return {};
  };
  KR_CHECK(read_period(rule.pushed_within, wanted.pushed_within_s));
  KR_CHECK(read_period(rule.pulled_within, wanted.pulled_within_s));
  KR_CHECK(read_period(rule.untagged, wanted.untagged_s));
  if (rule.replace) return {};
  KR_TRY(const auto stored, cluster.call(api::kTeams.retention_rules()));
  for (const tasks::StoredRetention& other : stored.rules)
    if (other.repositories == rule.repositories && !other.deletes_like(wanted))
      return fail(Code::kConflict, "{} has another rule, see `kraken retention ls`; pass --replace to change it",
                  rule.repositories);
  return {};
}

Result<int> set_rule(const std::shared_ptr<Words>& words, const AdminSession& cluster) {
  KR_CHECK(check_new_rule(words->rule, cluster));
  KR_TRY(const auto applied, cluster.call(api::kTeams.set_retention(words->rule)));
  return print_applied(cluster, "retention", applied,
                       fmt::format("The rule for {0} applies 24 hours after its last change. To see what it deletes: "
                                   "kraken retention run --dry-run '{0}'\n",
                                   words->rule.repositories));
}

Result<int> remove_rule(const std::shared_ptr<Words>& words, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.remove_retention(words->rule)));
  return print_removed(cluster, "retention", applied, words->rule.repositories + " has no stored retention rule\n");
}

Result<int> list_rules(const AdminSession& cluster) {
  KR_TRY(const auto all, cluster.call(api::kTeams.retention_rules()));
  const auto period = [](std::uint64_t seconds) {
    return seconds == 0 ? "-" : human_duration(static_cast<double>(seconds));
  };
  std::vector<std::vector<std::string>> rows{
      {"REPOSITORIES", "TAGS", "NEWEST", "PUSHED WITHIN", "PULLED WITHIN", "UNTAGGED", "SET BY"}};
  for (const tasks::StoredRetention& rule : all.rules)
    rows.push_back({rule.repositories, rule.tags.empty() ? "-" : printable(rule.tags),
                    rule.newest == 0 ? "-" : std::to_string(rule.newest), period(rule.pushed_within_s),
                    period(rule.pulled_within_s), period(rule.untagged_s), rule.by});
  cluster.print_message("retention.ls", all, format_table(rows));
  return kExitOk;
}

}  // namespace

void add_retention(CLI::App& app, Invocation& invocation) {
  CLI::App* retention = add_command(app, "retention", "Apply retention rules to old tags and manifests", kStorageGroup);
  retention->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command = add_admin_command(*retention, invocation, "run",
                                        "Delete expired tags and manifests now; nodes also do this every six hours",
                                        [words](AdminSession& cluster) { return run(*words, cluster); });
  command->add_flag("--dry-run", words->dry_run, "List what would be deleted without deleting it");
  command->add_flag("--yes", words->yes, "Skip the confirmation prompt");
  api::Teams::Retention& rule = words->rule;
  command->add_option("pattern", rule.repositories, "Limit it to these repositories; a team's administrator must")
      ->type_name(kImageName);
  command->footer("Examples:\n  kraken retention run --dry-run\n  kraken retention run --yes 'team-a/**'");

  CLI::App* set =
      add_admin_command(*retention, invocation, "set", "Store a rule, which applies after those of the configuration",
                        std::bind_front(set_rule, words))
          ->footer("Example:\n  kraken retention set 'team-a/**' --tags 'pr-.*' --newest 20 --untagged 7d");
  CLI::App* remove =
      add_admin_command(*retention, invocation, "rm", "Remove a stored rule", std::bind_front(remove_rule, words))
          ->footer("Example:\n  kraken retention rm 'team-a/**'");
  for (CLI::App* change : {set, remove})
    change->add_option("pattern", rule.repositories, "The repositories of the rule")->type_name(kImageName)->required();
  CLI::Option* tags =
      set->add_option("--tags", rule.tags, "Regular expression of the tags that it may delete; '.*' for all");
  set->add_option("--newest", rule.newest, "Keep this many of those tags in each repository")->needs(tags);
  set->add_option("--pushed-within", rule.pushed_within, "Keep those that were pushed within this period")->needs(tags);
  set->add_option("--pulled-within", rule.pulled_within, "Keep those that were pulled within this period")->needs(tags);
  set->add_option("--untagged", rule.untagged, "Delete images without a tag this long after their push");
  set->add_flag("--replace", rule.replace, "Replace the rule that the pattern has");
  add_admin_command(*retention, invocation, "ls", "List the stored rules", list_rules)
      ->footer("Example:\n  kraken retention ls");
}

}  // namespace kraken::tools
