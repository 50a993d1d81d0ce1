#include "src/node/teams/usage_report.h"

#include "http/request_info.h"
#include "src/api/teams.h"
#include "src/core/repository_pattern.h"
#include "src/net/deadline.h"
#include "src/node/upkeep/untagged.h"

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

/// The sums of the surveyed fields are known only if all of their parts are.
void add_to(std::map<std::string, Usage>& sums, const std::string& name, const Usage& row) {
  Usage& sum = sums.try_emplace(name, Usage{.untagged_bytes = 0, .cached_bytes = 0}).first->second;
  sum.add(row);
  if (row.manifests == 0) return;
  for (const auto field : {&Usage::untagged_bytes, &Usage::cached_bytes})
    sum.*field = sum.*field && row.*field ? std::optional(*(sum.*field) + *(row.*field)) : std::nullopt;
}

}  // namespace

net::Task<UsageReport> UsageReporter::own_traffic() {
  UsageReport own{.repositories = service_.activity.last_hour()};
  std::ranges::move(service_.quotas.open_uploads(), std::back_inserter(own.repositories));
  co_return own;
}

net::Task<> UsageReporter::survey(Usage& repository, MonotonicTime deadline) {
  metadata::Client& metadata = service_.deps.metadata;
  KR_CO_TRY(const Repository name, Repository::parse(repository.name));
  const WallTime began = system_clock().wall();
  // A push or a delete of a manifest changes the key.
  const std::string key = fmt::format("{} {} {}", repository.name, repository.manifests, repository.stored_bytes);
  if (const auto known = untagged_.find(key, began)) {
    repository.untagged_bytes = *known;
  } else {
    KR_CO_TRY(repository.untagged_bytes, co_await tasks::untagged_bytes(metadata, name, deadline));
    // Any user can ask, so a long scan is reused.
    if (const WallTime now = system_clock().wall(); now - began > std::chrono::milliseconds(500))
      untagged_.add(key, repository.untagged_bytes, now + 20 * (now - began), now);
  }
  if (repository.cached_manifests == 0) repository.cached_bytes = 0;
  if (repository.cached_bytes || system_clock().monotonic() > deadline) co_return Result<>();
  const auto size = co_await net::with_deadline(deadline - system_clock().monotonic(), sizes_.of(name));
  if (size && size->is_complete) repository.cached_bytes = size->bytes - std::min(size->bytes, repository.stored_bytes);
  co_return Result<>();
}

net::Task<std::vector<Usage>> UsageReporter::gather(std::string pattern, Names& incomplete) {
  KR_CO_TRY(auto rows, co_await stored_in(service_.deps.metadata, pattern, metadata::Read::kLinearizable));
  KR_CO_TRY(const Garbage unreferenced,
            co_await garbage_in(service_.deps.metadata, pattern, metadata::Read::kLinearizable));
  for (const auto& [name, bytes] : unreferenced.bytes) rows.push_back({.name = name, .unreferenced_bytes = bytes});
  KR_CO_TRY(auto nodes, co_await nodes_.call_all(api::kTeams.node_traffic(), own_traffic()));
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
  KR_CO_TRY(auto rows, co_await gather(pattern, incomplete));
  std::map<std::string, Usage> teams, repositories, subjects;
  const MonotonicTime deadline = system_clock().monotonic() + std::chrono::seconds(2);
  for (Usage& row : rows) {
    if (!is_shown(row.name)) continue;
    if (const auto name = Repository::parse(row.name);
        name && row.manifests > 0 && (lists_repositories || service_.quotas.covers(*name)))
      KR_CO_CHECK(co_await survey(row, deadline));
    for (const std::string& team : service_.quotas.teams_of(row.name)) add_to(teams, team, row);
    if (lists_repositories) add_to(repositories, row.name, row);
    if (!row.subject.empty()) subjects[row.subject].add(row);
  }
  for (const auto& [team, limit] : service_.quotas.limits()) {
    if (!teams.contains(team) && !is_shown(team)) continue;
    add_to(teams, team, {});
    teams[team].quota_bytes = limit;
    teams[team].unreferenced_limit_bytes = kUnreferencedFactor * std::min(limit, UINT64_MAX / kUnreferencedFactor);
  }
  co_return UsageReport{largest_first(teams), largest_first(repositories), largest_first(subjects),
                        std::move(incomplete)};
}

}  // namespace kraken::teams
