// kraken usage, kraken quota, kraken upload

#include <CLI/CLI.hpp>

#include "config/values.h"
#include "src/base/human.h"
#include "tools/image_names.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

using teams::Usage;

struct QuotaArguments {
  std::string name, size;
};

std::string size_cell(std::optional<std::uint64_t> bytes) {
  return bytes ? human_bytes(static_cast<double>(*bytes)) : "-";
}

std::string usage_table(const char* title, const std::vector<Usage>& all, bool has_storage) {
  std::vector<std::vector<std::string>> rows{
      {title, "STORED", "QUOTA", "UNTAGGED", "UNREFERENCED", "CACHED", "UPSTREAM/H", "UPLOADS", "PUSHES/H"}};
  for (const Usage& one : all)
    rows.push_back({one.name, size_cell(one.stored_bytes), size_cell(one.quota_bytes), size_cell(one.untagged_bytes),
                    size_cell(one.unreferenced_bytes) +
                        (one.unreferenced_limit_bytes ? " of " + size_cell(one.unreferenced_limit_bytes) : ""),
                    size_cell(one.cached_bytes), std::to_string(one.upstream_requests),
                    fmt::format("{} ({})", one.uploads, size_cell(one.upload_bytes)),
                    fmt::format("{} ({})", one.pushes, size_cell(one.pushed_bytes))});
  for (auto& row : rows)
    if (!has_storage) row.erase(row.begin() + 1, row.end() - 2);
  return format_table(rows);
}

Result<int> show_usage(const std::shared_ptr<QuotaArguments>& arguments, bool only_quotas,
                       const AdminSession& cluster) {
  KR_TRY(auto report, cluster.call(api::kTeams.usage({arguments->name})));
  if (only_quotas) {
    std::erase_if(report.teams, [](const Usage& one) { return !one.quota_bytes; });
    report.subjects.clear();
  }
  std::string text = usage_table("TEAM", report.teams, true);
  if (!report.repositories.empty()) text += "\n" + usage_table("REPOSITORY", report.repositories, true);
  if (!report.subjects.empty()) text += "\n" + usage_table("SUBJECT", report.subjects, false);
  cluster.print_message("usage", report, text);
  return partial_unless_empty(report.incomplete, "incomplete");
}

Result<int> change_quota(const std::shared_ptr<QuotaArguments>& arguments,
                         const api::Typed<api::Teams::Quota, teams::Applied>& route, const AdminSession& cluster) {
  const auto& [pattern, size] = *arguments;
  KR_TRY(const auto applied, cluster.call(route({pattern, size})));
  if (size.empty()) return print_removed(cluster, "quota", applied, pattern + " has no quota\n");
  KR_TRY(const std::uint64_t bytes, config::parse_bytes(size));
  return print_applied(cluster, "quota", applied,
                       fmt::format("{} may store {}\n", pattern, human_bytes(static_cast<double>(bytes))));
}

Result<int> cancel_uploads(const std::shared_ptr<QuotaArguments>& arguments, const AdminSession& cluster) {
  KR_TRY(const auto done, cluster.call(api::kTeams.cancel_uploads({arguments->name})));
  cluster.print_message("upload.cancel", done,
                        fmt::format("Cancelled {} uploads of {}. To stop new ones, run `kraken user disable`.\n",
                                    done.uploads, arguments->name));
  return partial_unless_empty(done.unanswered, "no response from");
}

}  // namespace

void add_usage(CLI::App& app, Invocation& invocation) {
  const auto arguments = std::make_shared<QuotaArguments>();
  add_admin_command(app, invocation, "usage", "Show storage and the last hour's traffic by team and subject",
                    std::bind_front(show_usage, arguments, false), kTeamsGroup)
      ->footer("Examples:\n  kraken usage\n  kraken usage 'team-a/**'")
      ->add_option("pattern", arguments->name, "Count only these repositories, and list each")
      ->type_name(kImageName);

  CLI::App* quota = add_command(app, "quota", "Limit what teams store", kTeamsGroup)->require_subcommand(1);
  CLI::App* set = add_admin_command(*quota, invocation, "set", "Set a quota",
                                    std::bind_front(change_quota, arguments, api::kTeams.set_quota))
                      ->footer("Example:\n  kraken quota set 'team-a/**' 500GB");
  CLI::App* remove = add_admin_command(*quota, invocation, "rm", "Remove a quota",
                                       std::bind_front(change_quota, arguments, api::kTeams.remove_quota))
                         ->footer("Example:\n  kraken quota rm 'team-a/**'");
  for (CLI::App* command : {set, remove})
    command->add_option("pattern", arguments->name, "The repositories that share the quota")
        ->type_name(kImageName)
        ->required();
  set->add_option("size", arguments->size, "Limit, such as 500GB")->required();
  add_admin_command(*quota, invocation, "ls", "List the quotas and their use",
                    std::bind_front(show_usage, arguments, true))
      ->footer("Example:\n  kraken quota ls");

  CLI::App* upload = add_command(app, "upload", "Manage open uploads", kTeamsGroup)->require_subcommand(1);
  add_admin_command(*upload, invocation, "cancel", "Cancel a subject's uploads on all nodes",
                    std::bind_front(cancel_uploads, arguments))
      ->footer("Example:\n  kraken upload cancel robot:team-a-ci")
      ->add_option("subject", arguments->name, "As `kraken usage` shows it")
      ->required();
}

}  // namespace kraken::tools
