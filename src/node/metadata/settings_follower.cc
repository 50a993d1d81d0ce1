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

}  // namespace

void SettingsFollower::changed(std::string_view prefix) {
  constexpr std::size_t kStaleMax = 1000;
  const std::scoped_lock lock(mutex_);
  for (auto& [whole, followed] : followed_) {
    if (whole.starts_with(prefix) || (prefix.starts_with(whole) && followed.stale.size() == kStaleMax)) {
      followed.stale = {whole};
    } else if (!prefix.starts_with(whole)) {
      continue;
    } else if (!followed.stale.contains(whole)) {
      followed.stale.emplace(prefix);
    }
    followed.changed.notify();
  }
}

void SettingsFollower::read_from_quorum() {
  const std::scoped_lock lock(mutex_);
  for (auto& [whole, followed] : followed_) {
    followed.stale = {whole};
    followed.needs_quorum = true;
    followed.changed.notify();
  }
}

Result<> SettingsFollower::load(const kv::View& store, std::string_view prefix, const Listener& listener) {
  const state::ShardRows rows(store, kSystemShard);
  Reads reads;
  auto& [start, found] = *reads.try_emplace(std::string(prefix)).first;
  KR_CHECK(rows.scan(rows.range(state::kSettings, start), [&](std::string name, state::SettingRow row) {
    found.push_back({std::move(name), std::move(row.value), row.revision});
    return true;
  }));
  replace(std::move(reads), listener, true);
  return {};
}

net::Worker SettingsFollower::follow(Settings settings, std::string_view prefix, Listener listener, Duration pause) {
  const std::scoped_lock lock(mutex_);
  const std::string whole(prefix);
  Followed& followed = followed_[whole];
  followed.stale = {whole};
  followed.read_at.reset();
  return {.name = "settings:" + whole,
          .step = [=, this, &followed] { return read_stale(settings, followed, whole, listener, pause); },
          .pause = [&followed] { return *followed.read_at + kRereadAfter - system_clock().monotonic(); },
          .first = net::Worker::kAtOnce,
          .woken_by = &followed.changed,
          .retry = Backoff{1s, 1s}};
}

net::Task<> SettingsFollower::read_stale(Settings settings, Followed& followed, std::string prefix,
                                         const Listener& listener, Duration pause) {
  std::set<std::string> stale;
  bool needs_quorum = false;
  {
    const std::scoped_lock lock(mutex_);
    stale.swap(followed.stale);
    std::swap(needs_quorum, followed.needs_quorum);
  }
  if (followed.read_at && system_clock().monotonic() >= *followed.read_at + kRereadAfter) stale = {prefix};
  if (stale.empty()) co_return Result<>();
  Reads reads;
  for (const std::string& part : stale) {
    auto found = co_await settings.list(part, needs_quorum ? Read::kLinearizable : Read::kLocal);
    if (!found) {
      needs_quorum ? read_from_quorum() : changed(prefix);
      co_return std::unexpected(std::move(found).error());
    }
    reads.emplace(part, *std::move(found));
  }
  replace(std::move(reads), listener, !followed.read_at.has_value());
  followed.read_at = system_clock().monotonic();
  if (pause > 0s) KR_CO_CHECK(co_await net::sleep_for(pause));
  co_return Result<>();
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
