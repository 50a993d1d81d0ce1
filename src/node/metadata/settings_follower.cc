#include "src/node/metadata/settings_follower.h"

#include <algorithm>

#include "src/net/deadline.h"
#include "src/node/metadata/state/shard_rows.h"
#include "src/node/metadata/state/shards.h"

namespace kraken::metadata {

using namespace std::chrono_literals;

namespace {

/// A followed prefix is read again after this time even if nothing seems to have changed.
constexpr Duration kRereadAfter = 5min;
constexpr int kRoundsMax = 10;

}  // namespace

void SettingsFollower::changed(const std::vector<std::string>& prefixes) {
  constexpr std::size_t kStaleMax = 1000;
  const std::scoped_lock lock(mutex_);
  for (auto& [first, followed] : followed_) {
    for (const std::string& whole : followed.prefixes)
      for (const std::string& prefix : prefixes) {
        if (whole.starts_with(prefix)) followed.stale.insert(whole);
        if (prefix.starts_with(whole) && !followed.stale.contains(whole)) followed.stale.insert(prefix);
      }
    if (followed.stale.size() > kStaleMax) followed.stale = followed.prefixes;
    if (!followed.stale.empty()) followed.changed.notify();
  }
}

void SettingsFollower::read_from_quorum() {
  const std::scoped_lock lock(mutex_);
  for (auto& [first, followed] : followed_) {
    followed.stale = followed.prefixes;
    followed.needs_quorum = true;
    followed.changed.notify();
  }
}

Result<> SettingsFollower::load(const kv::View& store, std::string_view prefix, const Listener& listener) {
  const state::ShardRows rows(store, kSystemShard);
  Reads reads;
  auto& [start, found] = reads.emplace_back(prefix, std::vector<Setting>());
  KR_CHECK(rows.scan(rows.range(state::kSettings, start), [&](std::string name, state::SettingRow row) {
    found.push_back({std::move(name), std::move(row.value), row.revision});
    return true;
  }));
  replace(std::move(reads), listener, true);
  return {};
}

net::Worker SettingsFollower::follow(Settings settings, std::string_view prefix, Listener listener, Duration pause) {
  return follow_all(settings, {std::string(prefix)}, std::move(listener), pause);
}

net::Worker SettingsFollower::follow_all(Settings settings, std::vector<std::string> prefixes, Listener listener,
                                         Duration pause) {
  const std::scoped_lock lock(mutex_);
  Followed& followed = followed_[prefixes.front()];
  followed.stale = followed.prefixes = {prefixes.begin(), prefixes.end()};
  followed.read_at.reset();
  return {.name = "settings:" + prefixes.front(),
          .step = [=, this, &followed] { return read_stale(settings, followed, listener, pause); },
          .pause = [&followed] { return *followed.read_at + kRereadAfter - system_clock().monotonic(); },
          .first = net::Worker::kAtOnce,
          .woken_by = &followed.changed,
          .retry = Backoff{1s, 1s}};
}

net::Task<> SettingsFollower::read_stale(Settings settings, Followed& followed, const Listener& listener,
                                         Duration pause) {
  if (followed.read_at && system_clock().monotonic() >= *followed.read_at + kRereadAfter) {
    const std::scoped_lock lock(mutex_);
    followed.stale = followed.prefixes;
  }
  // A read may see a part of a later entry. The next round then reads the rest of it.
  const int rounds_max = followed.prefixes.size() > 1 ? kRoundsMax : 1;
  Reads reads;
  for (int round = 0; round < rounds_max; ++round) {
    KR_CO_TRY(const bool was_stale, co_await read_round(settings, followed, reads));
    if (!was_stale) break;
  }
  if (reads.empty()) co_return Result<>();
  replace(std::move(reads), listener, !followed.read_at.has_value());
  followed.read_at = system_clock().monotonic();
  if (pause > 0s) KR_CO_CHECK(co_await net::sleep_for(pause));
  co_return Result<>();
}

net::Task<bool> SettingsFollower::read_round(Settings settings, Followed& followed, Reads& reads) {
  std::set<std::string> stale;
  bool needs_quorum = false;
  {
    const std::scoped_lock lock(mutex_);
    stale.swap(followed.stale);
    std::swap(needs_quorum, followed.needs_quorum);
  }
  for (const std::string& part : stale) {
    auto found = co_await settings.list(part, needs_quorum ? Read::kLinearizable : Read::kLocal);
    if (!found) {
      const std::scoped_lock lock(mutex_);
      followed.stale = followed.prefixes;
      followed.needs_quorum = followed.needs_quorum || needs_quorum;
      co_return std::unexpected(std::move(found).error());
    }
    reads.emplace_back(part, *std::move(found));
  }
  co_return !stale.empty();
}

net::Task<> SettingsFollower::catch_up(Settings settings, std::string prefix) const {
  // A setting that has matched once is done, so that others who keep writing do not hold this up.
  std::optional<std::set<std::string>> behind;
  for (Duration pause = 2ms; pause < 5s; pause *= 2) {
    KR_CO_TRY(const auto current, co_await settings.list(prefix));
    if (const std::scoped_lock lock(mutex_); listening_ == 0) {
      std::vector<Setting> differing;
      std::ranges::set_symmetric_difference(current, copy_below(prefix), std::back_inserter(differing));
      const auto before = std::exchange(behind, std::set<std::string>());
      for (const Setting& setting : differing)
        if (!before || before->contains(setting.name)) behind->insert(setting.name);
      if (behind->empty()) co_return Result<>();
    }
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
  co_return fail(Code::kUnavailable, "it has not applied the change yet");
}

std::vector<Setting> SettingsFollower::below(std::string_view prefix) const {
  const std::scoped_lock lock(mutex_);
  return copy_below(prefix);
}

std::vector<Setting> SettingsFollower::copy_below(std::string_view prefix) const {
  std::vector<Setting> found;
  for (auto at = copy_.lower_bound(prefix); at != copy_.end() && at->first.starts_with(prefix); ++at)
    found.push_back(at->second);
  return found;
}

void SettingsFollower::replace(Reads reads, const Listener& listener, bool is_first) {
  std::vector<Setting> changes;
  std::unique_lock lock(mutex_);
  for (auto& [prefix, current] : reads) {
    for (Setting& old : copy_below(prefix)) {
      if (std::ranges::binary_search(current, old.name, {}, &Setting::name)) continue;
      copy_.erase(old.name);
      changes.push_back({std::move(old.name)});
    }
    for (Setting& setting : current)
      if (std::exchange(copy_[setting.name], setting) != setting) changes.push_back(std::move(setting));
  }
  if (changes.empty() && !is_first) return;
  ++listening_;
  lock.unlock();
  listener(changes);
  lock.lock();
  --listening_;
}

}  // namespace kraken::metadata
