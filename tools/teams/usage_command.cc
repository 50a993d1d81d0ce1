// kraken usage, kraken quota, kraken upload

#include "config/values.h"
#include "src/base/human.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

using teams::Usage;

struct UsageArguments {
  std::string pattern;

  void declare(Options& options) {
    options.add("pattern", pattern, arg::kImage, "Count only these repositories, and list each");
  }
};

struct QuotaArguments {
  std::string pattern;

  void declare(Options& options) {
    options.add("pattern", pattern, arg::kImage, "The repositories that share the quota").required();
  }
};

struct SetQuotaArguments : QuotaArguments {
  std::string size;

  void declare(Options& options) {
    QuotaArguments::declare(options);
    options.add("size", size, arg::kText, "Limit, such as 500GB").required();
  }
};

struct CancelUploadsArguments {
  std::string subject;

  void declare(Options& options) {
    options.add("subject", subject, arg::kText, "As `kraken usage` shows it").required();
  }
};

std::string size_cell(std::optional<std::uint64_t> bytes) {
  return bytes ? human_bytes(static_cast<double>(*bytes)) : "-";
}

std::string quota_cell(const Usage& team) {
  return (team.quota_used_bytes ? size_cell(team.quota_used_bytes) + " of " : "") + size_cell(team.quota_bytes);
}

std::string cached_cell(const Usage& one) {
  return one.cached_bytes_at_least > 0 ? "at least " + size_cell(one.cached_bytes_at_least)
                                       : size_cell(one.cached_bytes);
}

std::string usage_table(const char* title, const std::vector<Usage>& all, bool has_storage) {
  Rows rows{{title, "STORED", "QUOTA", "UNTAGGED", "UNREFERENCED", "CACHED", "UPSTREAM/H", "UPLOADS", "PUSHES/H"}};
  for (const Usage& one : all)
    rows.push_back({pod_name(one.name), size_cell(one.stored_bytes), quota_cell(one), size_cell(one.untagged_bytes),
                    size_cell(one.unreferenced_bytes) +
                        (one.unreferenced_limit_bytes ? " of " + size_cell(one.unreferenced_limit_bytes) : ""),
                    cached_cell(one), std::to_string(one.upstream_requests),
                    fmt::format("{} ({})", one.uploads, size_cell(one.upload_bytes)),
                    fmt::format("{} ({})", one.pushes, size_cell(one.pushed_bytes))});
  if (std::ranges::any_of(all, [](const Usage& one) { return !one.quota_source.empty(); })) {
    rows.front().emplace_back("QUOTA'S SOURCE");
    for (std::size_t i = 0; i < all.size(); ++i) rows[i + 1].push_back(or_dash(all[i].quota_source));
  }
  for (auto& row : rows)
    if (!has_storage) row.erase(row.begin() + 1, row.end() - 2);
  return format_table(rows);
}

Outcome usage_outcome(const auto& usage, const AdminSession& cluster) {
  std::string text = usage_table("TEAM", usage.teams, true);
  for (const Usage& team : usage.teams)
    if (!team.refusal.empty()) text += "Pushes are refused: " + quote_node(team.refusal) + "\n";
  if (!usage.repositories.empty()) text += "\n" + usage_table("REPOSITORY", usage.repositories, true);
  if (!usage.subjects.empty()) text += "\n" + usage_table("SUBJECT", usage.subjects, false);
  return Outcome(cluster.document("usage", usage, text)).except_on(usage.incomplete, "incomplete: ");
}

Outcome show_usage(const UsageArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto usage, cluster.call(api::kTeams.usage({arguments.pattern})));
  return usage_outcome(usage, cluster);
}

Outcome list_quotas(const AdminSession& cluster) {
  KR_TRY(auto usage, cluster.call(api::kTeams.usage({})));
  std::erase_if(usage.teams, [](const Usage& one) { return !one.quota_bytes; });
  usage.subjects.clear();
  return usage_outcome(usage, cluster);
}

Outcome set_quota(const SetQuotaArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.set_quota({arguments.pattern, arguments.size})));
  KR_TRY(const std::uint64_t bytes, config::parse_bytes(arguments.size));
  return applied_change(cluster, "quota", applied,
                        fmt::format("{} may store {}\n", pod_name(arguments.pattern), size_cell(bytes)));
}

Outcome remove_quota(const QuotaArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto applied, cluster.call(api::kTeams.remove_quota({arguments.pattern, ""})));
  return applied_removal(cluster, "quota", applied, pod_name(arguments.pattern) + " has no quota\n");
}

Outcome cancel_uploads(const CancelUploadsArguments& arguments, const AdminSession& cluster) {
  KR_TRY(const auto done, cluster.call(api::kTeams.cancel_uploads({arguments.subject})));
  const std::string text = fmt::format("Cancelled {} uploads of {}. To stop new ones, run `kraken user disable`.\n",
                                       done.uploads, arguments.subject);
  return Outcome(cluster.document("upload.cancel", done, text)).except_on(done.unanswered, "no response from: ");
}

}  // namespace

Commands usage_commands() {
  return {
      command<show_usage, UsageArguments>("usage", "Show storage and the last hour's traffic by team and subject",
                                          "Examples:\n  kraken usage\n  kraken usage 'team-a/**'"),
      command_group("quota", "Limit what teams store"),
      command<set_quota, SetQuotaArguments>("quota set", "Set a quota",
                                            "Example:\n  kraken quota set 'team-a/**' 500GB"),
      command<remove_quota, QuotaArguments>("quota rm", "Remove a quota", "Example:\n  kraken quota rm 'team-a/**'"),
      command<list_quotas>("quota ls", "List the quotas and their use", "Example:\n  kraken quota ls"),
      command_group("upload", "Manage open uploads"),
      command<cancel_uploads, CancelUploadsArguments>("upload cancel", "Cancel a subject's uploads on all nodes",
                                                      "Example:\n  kraken upload cancel robot:team-a-ci")};
}

}  // namespace kraken::tools
