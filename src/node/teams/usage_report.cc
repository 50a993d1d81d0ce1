#include "src/node/teams/usage_report.h"

#include "http/request_info.h"
#include "src/api/teams.h"
#include "src/core/repository_pattern.h"
#include "src/net/deadline.h"
#include "src/net/each.h"
#include "src/node/upkeep/untagged.h"

namespace kraken::teams {
namespace {

std::vector<Usage> largest_first(const std::map<std::string, Usage>& by_name) {
  std::vector<Usage> all;
  for (const auto& [name, usage] : by_name) all.emplace_back(usage).name = name;
  std::ranges::sort(all, {}, [](const Usage& one) {
    const std::uint64_t on_disk =
        one.stored_bytes + one.cached_bytes_at_least + one.unreferenced_bytes + one.upload_bytes;
    return std::tuple(UINT64_MAX - on_disk, UINT64_MAX - one.pushed_bytes, std::string_view(one.name));
  });
  for (Usage& one : all)
    if (one.cached_bytes) one.cached_bytes_at_least = 0;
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

/// A push or a delete of a manifest changes it.
std::string key_of(const Usage& repository) {
  return fmt::format("{} {} {}", repository.name, repository.manifests, repository.stored_bytes);
}

void set_cached(Usage& repository, const upkeep::RepositorySize& size) {
  repository.cached_bytes_at_least = size.bytes - std::min(size.bytes, repository.stored_bytes);
  if (size.is_complete) repository.cached_bytes = repository.cached_bytes_at_least;
}

/// Returns a pattern that also covers every quota over a repository of `pattern`.
std::string with_quotas(const std::string& pattern, const Quotas::Limits& limits) {
  const std::string own = pattern.substr(0, pattern.find('*'));
  std::optional<std::string> shortest;
  for (const auto& [team, limit] : limits) {
    const std::string prefix = team.substr(0, team.find('*'));
    if (own.starts_with(prefix) || prefix.starts_with(own)) shortest = std::min(shortest.value_or(own), prefix);
  }
  return shortest ? *shortest + "**" : pattern;
}

void apply_limit(Usage& team, std::uint64_t limit, TeamBytes whole) {
  whole.limit = limit;
  team.quota_bytes = limit;
  team.quota_used_bytes = whole.stored;
  team.unreferenced_limit_bytes = kUnreferencedFactor * std::min(limit, UINT64_MAX / kUnreferencedFactor);
  Result<> room = check_stored(whole);
  if (room) room = check_unreferenced(whole, 0, false);
  if (!room) team.refusal = room.error().detail;
}

using CountedSizes = std::vector<std::pair<Usage*, upkeep::RepositorySize>>;

/// Adds nothing if the count fails or is late.
net::Task<> count_before(MonotonicTime deadline, upkeep::RepositorySizes& sizes, Usage& repository,
                         CountedSizes& counted) {
  const Duration left = deadline - system_clock().monotonic();
  const auto name = Repository::parse(repository.name);
  if (left <= Duration::zero() || !name) co_return Result<>();
  const auto size = co_await net::with_deadline(left, sizes.of(*name));
  if (size) counted.emplace_back(&repository, *size);
  co_return Result<>();
}

}  // namespace

net::Task<UsageReport> UsageReporter::own_traffic() {
  UsageReport own{.repositories = service_.activity.last_hour()};
  std::ranges::move(service_.quotas.open_uploads(), std::back_inserter(own.repositories));
  co_return own;
}

net::Task<> UsageReporter::count_untagged(Usage& repository, MonotonicTime deadline) {
  metadata::Client& metadata = service_.deps.metadata;
  KR_CO_TRY(const Repository name, Repository::parse(repository.name));
  const WallTime began = system_clock().wall();
  const std::string key = key_of(repository);
  if (const auto known = untagged_.find(key, began)) {
    repository.untagged_bytes = *known;
  } else {
    KR_CO_TRY(repository.untagged_bytes, co_await upkeep::untagged_bytes(metadata, name, deadline));
    // Any user can ask, so a long scan is reused.
    if (const WallTime now = system_clock().wall(); now - began > std::chrono::milliseconds(500))
      untagged_.add(key, repository.untagged_bytes, now + 20 * (now - began), now);
  }
  co_return Result<>();
}

net::Task<> UsageReporter::count_cached(std::vector<Usage>& repositories) {
  constexpr std::size_t kScansAtOnce = 6;
  const MonotonicTime began = system_clock().monotonic();
  const MonotonicTime deadline = began + std::chrono::seconds(4);
  std::vector<Usage*> open;
  for (Usage& one : repositories) {
    if (one.cached_manifests == 0) {
      one.cached_bytes = 0;
    } else if (const auto known = cached_.find(key_of(one), system_clock().wall())) {
      set_cached(one, *known);
    } else {
      open.push_back(&one);
    }
  }
  CountedSizes counted;
  const auto count = [&](std::size_t i) { return count_before(deadline, sizes_, *open[i], counted); };
  // Small ones first, so that one that never ends in time holds up no other.
  std::ranges::sort(open, {}, &Usage::cached_manifests);
  KR_CO_CHECK(co_await net::for_each_index(open.size(), kScansAtOnce, count));
  // Any user can ask, so a long count is reused.
  const WallTime now = system_clock().wall();
  const Duration kept = 50 * (system_clock().monotonic() - began);
  for (const auto& [repository, size] : counted) {
    set_cached(*repository, size);
    cached_.add(key_of(*repository), size, now + kept, now);
  }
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
  const Quotas::Limits limits = service_.quotas.limits();
  KR_CO_TRY(auto rows, co_await gather(with_quotas(pattern, limits), incomplete));
  std::map<std::string, TeamBytes> wholes;
  for (const Usage& row : rows) {
    for (const std::string& team : service_.quotas.teams_of(row.name)) {
      TeamBytes& whole = wholes.try_emplace(team, TeamBytes{team}).first->second;
      whole.stored += row.stored_bytes;
      whole.unreferenced += row.unreferenced_bytes;
      whole.open_here += row.upload_bytes;
    }
  }
  std::erase_if(rows, [&](const Usage& row) { return !is_shown(row.name); });
  KR_CO_CHECK(co_await count_cached(rows));
  std::map<std::string, Usage> teams, repositories, subjects;
  const MonotonicTime deadline = system_clock().monotonic() + std::chrono::seconds(2);
  for (Usage& row : rows) {
    if (const auto name = Repository::parse(row.name);
        name && row.manifests > 0 && (lists_repositories || service_.quotas.covers(*name)))
      KR_CO_CHECK(co_await count_untagged(row, deadline));
    for (const std::string& team : service_.quotas.teams_of(row.name)) add_to(teams, team, row);
    if (lists_repositories) add_to(repositories, row.name, row);
    if (!row.subject.empty()) subjects[row.subject].add(row);
  }
  for (const auto& [team, limit] : limits) {
    if (!teams.contains(team) && !is_shown(team)) continue;
    add_to(teams, team, {});
    apply_limit(teams[team], limit, wholes.try_emplace(team, TeamBytes{team}).first->second);
    if (const auto entry = service_.deps.policy.snapshot()->table<config::Quota>().find(metadata::kQuotas.of(team)))
      teams[team].quota_source = entry->source.str();
  }
  co_return UsageReport{largest_first(teams), largest_first(repositories), largest_first(subjects),
                        std::move(incomplete)};
}

}  // namespace kraken::teams
