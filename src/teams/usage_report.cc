#include "src/teams/usage_report.h"

#include "http/request_info.h"
#include "src/admin/ask_nodes.h"
#include "src/api/teams.h"
#include "src/core/repository_pattern.h"

namespace kraken::teams {
namespace {

std::vector<Usage> largest_first(const std::map<std::string, Usage>& by_name) {
  std::vector<Usage> all;
  for (const auto& [name, usage] : by_name) all.emplace_back(usage).name = name;
  std::ranges::sort(all, {}, [](const Usage& one) {
    return std::tuple(UINT64_MAX - one.stored_bytes - one.unreferenced_bytes - one.upload_bytes,
                      UINT64_MAX - one.pushed_bytes, std::string_view(one.name));
  });
  return all;
}

}  // namespace

net::Task<UsageReport> UsageReporter::own_traffic() {
  UsageReport own{.repositories = service_.activity.last_hour()};
  std::ranges::move(service_.quotas.open_uploads(), std::back_inserter(own.repositories));
  co_return own;
}

net::Task<Garbage> UsageReporter::garbage() {
  const WallTime began = system_clock().wall();
  if (auto last = last_scan_.find("", began)) co_return *std::move(last);
  KR_CO_TRY(Garbage found, co_await garbage_by_repository(service_.deps.metadata, std::chrono::seconds(10)));
  // Any user can ask, so a long scan is reused.
  if (const WallTime now = system_clock().wall(); now - began > std::chrono::seconds(1))
    last_scan_.add("", found, now + 20 * (now - began), now);
  co_return found;
}

net::Task<std::vector<Usage>> UsageReporter::gather(std::string pattern, Names& incomplete) {
  KR_CO_TRY(auto rows, co_await stored_in(service_.deps.metadata, std::move(pattern), metadata::Read::kLinearizable));
  KR_CO_TRY(const Garbage unreferenced, co_await scans_.run({}, garbage()));
  for (const auto& [name, bytes] : unreferenced.bytes) rows.push_back({.name = name, .unreferenced_bytes = bytes});
  if (!unreferenced.is_complete)
    incomplete.emplace_back("there are more unreferenced bytes than could be counted in time; see `kraken gc status`");
  KR_CO_TRY(auto nodes, co_await admin::ask_nodes(cluster_, api::kTeams.node_traffic(), own_traffic()));
  for (UsageReport& node : nodes.values) std::ranges::move(node.repositories, std::back_inserter(rows));
  for (const auto& [label, error] : nodes.errors)
    incomplete.push_back("the uploads and traffic of node " + label + " are missing");
  co_return rows;
}

net::Task<UsageReport> UsageReporter::report(const http::RequestHead& head, std::string pattern) {
  const bool lists_repositories = !pattern.empty();
  if (pattern.empty()) pattern = "**";
  KR_CO_TRY(const auto wanted, RepositoryPattern::parse(pattern));
  const auto is_shown = [&](std::string_view name) {
    return wanted.matches(name) && (may(head, http::Verb::kPull, name) || may(head, http::Verb::kAdmin, name));
  };
  Names incomplete;
  KR_CO_TRY(const auto rows, co_await gather(pattern, incomplete));
  std::map<std::string, Usage> teams, repositories, subjects;
  for (const Usage& row : rows) {
    if (!is_shown(row.name)) continue;
    for (const std::string& team : service_.quotas.teams_of(row.name)) teams[team].add(row);
    if (lists_repositories) repositories[row.name].add(row);
    if (!row.subject.empty()) subjects[row.subject].add(row);
  }
  for (const auto& [team, limit] : service_.quotas.limits())
    if (teams.contains(team) || is_shown(team)) teams[team].quota_bytes = limit;
  co_return UsageReport{largest_first(teams), largest_first(repositories), largest_first(subjects),
                        std::move(incomplete)};
}

}  // namespace kraken::teams
