#include "src/node/upkeep/misplaced_tags.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "src/base/log.h"
#include "src/node/metadata/pages.h"

namespace kraken::upkeep {
namespace {

constexpr Duration kCheckEvery = std::chrono::seconds(3);

}  // namespace

net::Worker MisplacedTags::watch() {
  return {.name = "misplaced_tags",
          .step = [this] { return scan_if_due(); },
          .every = kCheckEvery,
          .on_failure = {log::Level::kDebug, "tasks.misplaced_tags_unknown"}};
}

net::Task<> MisplacedTags::scan_if_due() {
  constexpr Duration kRestMin = std::chrono::minutes(1);
  constexpr Duration kRestMax = std::chrono::hours(6);
  constexpr int kRestPerScan = 1000;
  if (!backends_.is_used()) co_return Result<>();
  const MonotonicTime began = system_clock().monotonic();
  if (began < scan_at_) {
    KR_CO_TRY(const bool is_outdated, co_await has_any_gone());
    if (!is_outdated) co_return Result<>();
  }
  KR_CO_TRY(Found scanned, co_await scan());
  scan_at_ = began + std::clamp<Duration>(kRestPerScan * (system_clock().monotonic() - began), kRestMin, kRestMax);
  const std::scoped_lock lock(mutex_);
  found_ = std::move(scanned);
  co_return Result<>();
}

net::Task<MisplacedTags::Found> MisplacedTags::scan() const {
  Found all;
  std::string last;
  for (const std::string& prefix : backends_.upstream_prefixes()) {
    if (!last.empty() && prefix.starts_with(last)) continue;
    KR_CO_CHECK(co_await scan_below(prefix, all));
    last = prefix;
  }
  co_return all;
}

net::Task<> MisplacedTags::scan_below(std::string prefix, Found& found) const {
  constexpr std::uint32_t kRepositoriesPerPage = 100;
  for (std::string after = prefix;;) {
    KR_CO_TRY(const auto page, co_await metadata_.tags.list_repositories(after, kRepositoriesPerPage));
    for (const Repository& repository : page.repositories) {
      after = repository.str();
      if (!after.starts_with(prefix)) co_return Result<>();
      if (!backends_.check_writable(repository)) KR_CO_CHECK(co_await scan_repository(repository, found));
    }
    if (!page.more) co_return Result<>();
  }
}

net::Task<> MisplacedTags::scan_repository(Repository repository, Found& found, Until until) const {
  constexpr std::size_t kNamedMax = 20;
  metadata::Pages pages(metadata_, metadata_.shards().of(repository), metadata::state::ListTags{repository, ""},
                        metadata::Read::kLinearizable, metadata::Pace::kBackground);
  while (pages.has_next() && !(until == Until::kFirst && found.has_own)) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const auto& [tag, row] : page.tags) {
      if (row.provenance.is_imported()) continue;
      found.has_own = true;
      if (row.provenance.is_loaded()) continue;
      if (found.count++ < kNamedMax) found.first.push_back({repository, tag});
    }
  }
  co_return Result<>();
}

net::Task<bool> MisplacedTags::are_in(Repository repository) const {
  const WallTime now = system_clock().wall();
  if (const auto known = verdicts_.find(repository.str(), now)) co_return *known;
  Found pushed;
  KR_CO_CHECK(co_await scan_repository(repository, pushed, Until::kFirst));
  const WallTime ended = system_clock().wall();
  verdicts_.add(repository.str(), pushed.has_own, ended + kCheckEvery, ended);
  co_return pushed.has_own;
}

net::Task<bool> MisplacedTags::has_any_gone() const {
  const Found named = found();
  for (const QualifiedTag& name : named.first) {
    KR_CO_TRY(const auto now, co_await metadata_.tags.get(name.repository, name.tag, metadata::Read::kLocal));
    if (!now.row || now.row->provenance.is_imported() || now.row->provenance.is_loaded()) co_return true;
  }
  co_return false;
}

MisplacedTags::Found MisplacedTags::found() const {
  const std::scoped_lock lock(mutex_);
  return found_;
}

std::string MisplacedTags::note() const {
  const auto [first, count, has_own] = found();
  if (count == 0) return {};
  std::vector<std::string> names;
  for (const QualifiedTag& name : first) names.push_back(name.str());
  if (count > first.size()) names.push_back(fmt::format("and {} more", count - first.size()));
  return fmt::format(
      "These tags were pushed under the name of an upstream, and hide its tags: {}. Copy those that you need to "
      "another repository, then remove each with `kraken cache drop REPOSITORY:TAG`",
      fmt::join(names, ", "));
}

}  // namespace kraken::upkeep
