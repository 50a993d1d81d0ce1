// kraken retention: the rules that delete old tags and manifests.

#include "src/api/messages/retention.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

struct ApplyRulesArguments {
  std::string pattern;
  bool dry_run = false, yes = false;

  void declare(Options& options) {
    options.add("--dry-run", dry_run, "List what would be deleted without deleting it");
    options.add("--yes", yes, "Skip the confirmation prompt");
    options.add("pattern", pattern, arg::kImage, "Limit it to these repositories; a team's administrator must");
  }
};

struct RuleArguments {
  api::Teams::Retention rule;

  void declare(Options& options) {
    options.add("pattern", rule.repositories, arg::kImage, "The repositories of the rule").required();
  }
};

struct SetRuleArguments : RuleArguments {
  void declare(Options& options) {
    RuleArguments::declare(options);
    options.add("--tags", rule.tags, arg::kPattern, "Regular expression of the tags that it may delete; '.*' for all");
    options.add("--newest", rule.newest, "Keep this many of those tags in each repository").needs("--tags");
    options.add("--pushed-within", rule.pushed_within, arg::kPeriod, "Keep those that were pushed within this period")
        .needs("--tags");
    options.add("--pulled-within", rule.pulled_within, arg::kPeriod, "Keep those that were pulled within this period")
        .needs("--tags");
    options.add("--untagged", rule.untagged, arg::kPeriod, "Delete images without a tag this long after their push");
    options.add("--replace", rule.replace, "Replace the rule that the pattern has");
  }
};

struct ExpiredImage {
  std::string repository{}, manifest{}, tag{};
  double pushed_s = 0;
  std::optional<double> pulled_s{};
  bool cached = false;
  void fields(this auto& s, auto each) { KR_SPARSE(repository, manifest, tag, pushed_s, pulled_s, cached) }
};

struct ExpiredTotals {
  std::uint64_t tags = 0, manifests = 0;
  bool more = false;
  std::string summary() const { return plural(tags, "tag") + " and " + plural(manifests, "manifest"); }
  void fields(this auto& s, auto each) { KR_REQUIRED(tags) KR_SPARSE(manifests, more) }
};

std::string expired_text(const ExpiredImage& image) {
  const std::string name = image.tag.empty() ? fmt::format("{}@{}", image.repository, image.manifest)
                                             : fmt::format("{}:{} ({})", image.repository, image.tag, image.manifest);
  const std::string pulled = image.pulled_s ? fmt::format(", pulled {} ago", human_duration(*image.pulled_s)) : "";
  return fmt::format("{}, {} {} ago{}\n", name, image.cached ? "cached" : "pushed", human_duration(image.pushed_s),
                     pulled);
}

/// Without `out`, the images are not printed.
Result<ExpiredTotals> follow_retention(const AdminSession& cluster, const std::string& pattern, bool dry_run,
                                       Printer* out) {
  const auto print_image = [out](const std::string& line) {
    if (out != nullptr) out->emit(job_line(line, expired_text));
    flush_output();
  };
  const auto start =
      pattern.empty() ? api::kUpkeep.retention({dry_run}) : api::kUpkeep.team_retention({pattern, dry_run});
  KR_TRY(const std::string totals, follow_job(cluster, start, "tags", print_image));
  return parse_message<ExpiredTotals>(totals);
}

Outcome apply_rules(const ApplyRulesArguments& arguments, const AdminSession& cluster, Printer& out) {
  const bool asks = !arguments.dry_run && !arguments.yes;
  auto sum = follow_retention(cluster, arguments.pattern, arguments.dry_run || asks, &out);
  if (!sum) return failure(sum.error(), "retention run");
  if (asks && sum->tags + sum->manifests > 0) {
    const auto answer = confirm("Delete " + sum->summary() + "?");
    if (!answer) return failure(answer.error(), "retention run");
    if (!*answer) return failure({Code::kConflict, "nothing was deleted"});
    sum = follow_retention(cluster, arguments.pattern, false, nullptr);
    if (!sum) return failure(sum.error(), "retention run");
  }
  Outcome outcome(
      only_as_text(fmt::format("{} {}\n", sum->summary(), arguments.dry_run ? "would be deleted" : "deleted")),
      sum->more && !arguments.dry_run ? kExitPartial : kExitOk);
  if (sum->more) outcome.notes.emplace_back("kraken: more remain; run the command again");
  return outcome;
}

Outcome set_rule(const RuleArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.set_retention(arguments.rule)));
  return applied_change(cluster, "retention", applied,
                        fmt::format("The rule for {0} applies 24 hours after its last change. To see what it deletes: "
                                    "kraken retention run --dry-run '{0}'\n",
                                    pod_name(arguments.rule.repositories)));
}

Outcome remove_rule(const RuleArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.remove_retention(arguments.rule)));
  return applied_removal(cluster, "retention", applied,
                         pod_name(arguments.rule.repositories) + " has no stored retention rule\n");
}

Outcome list_rules(const AdminSession& cluster) {
  auto call = api::kTeams.retention_rules();
  call.set("files", "true");
  KR_TRY(const auto all, cluster.call(std::move(call)));
  const auto period = [](std::uint64_t seconds) {
    return seconds == 0 ? "-" : human_duration(static_cast<double>(seconds));
  };
  Rows rows{{"REPOSITORIES", "TAGS", "NEWEST", "PUSHED WITHIN", "PULLED WITHIN", "UNTAGGED", "SET BY", "SOURCE"}};
  for (const upkeep::StoredRetention& rule : all.rules)
    for (const upkeep::RetainedTags& one : rule.tags.empty() ? std::vector<upkeep::RetainedTags>(1) : rule.all_tags())
      rows.push_back({pod_name(rule.repositories), or_dash(printable(one.tags)),
                      one.newest == 0 ? "-" : std::to_string(one.newest), period(one.pushed_within_s),
                      period(one.pulled_within_s), period(rule.untagged_s), or_dash(rule.by), rule.source});
  return cluster.document("retention.ls", all, format_table(rows));
}

}  // namespace

Commands retention_commands() {
  return {command_group("retention", "Apply retention rules to old tags and manifests"),
          command<apply_rules, ApplyRulesArguments>(
              "retention run", "Delete expired tags and manifests now; nodes also do this every six hours",
              "Examples:\n  kraken retention run --dry-run\n  kraken retention run --yes 'team-a/**'"),
          command<set_rule, SetRuleArguments>(
              "retention set", "Store a rule, which applies after those of the configuration",
              "Example:\n  kraken retention set 'team-a/**' --tags 'pr-.*' --newest 20 --untagged 7d"),
          command<remove_rule, RuleArguments>("retention rm", "Remove a stored rule",
                                              "Example:\n  kraken retention rm 'team-a/**'"),
          command<list_rules>("retention ls", "List the rules, with their sources", "Example:\n  kraken retention ls")};
}

}  // namespace kraken::tools
