#include "src/teams/policy_rows.h"

#include "src/metadata/settings.h"
#include "src/metadata/state/keys.h"
#include "src/net/deadline.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;

net::Task<PolicyRows::Rows> read_rows(metadata::Client& metadata, std::string prefix, metadata::Read read) {
  KR_CO_TRY(auto found, co_await metadata::list_settings(metadata, std::move(prefix), read));
  PolicyRows::Rows rows;
  for (auto& one : found) rows.emplace(std::move(one.name), std::move(one.row.value));
  co_return rows;
}

}  // namespace

void PolicyRows::changed(std::string_view prefix) {
  constexpr std::size_t kStaleMax = 1000;
  {
    const std::scoped_lock lock(mutex_);
    stale_.emplace(prefix);
    if (stale_.size() > kStaleMax) stale_ = {kPolicyRows};
  }
  changed_.notify();
}

Result<> PolicyRows::load(const kv::View& store, const Listener& listener) {
  namespace state = metadata::state;
  const state::keys::Range range = state::keys::settings(kPolicyRows);
  Rows rows;
  KR_CHECK(store.scan(kv::Family::kTag, range.from, range.to, false, [&](std::string_view key, std::string_view value) {
    const auto name = state::keys::parse_setting(key);
    if (const auto row = state::decode<state::SettingRow>(value); row && name) rows.emplace(*name, row->value);
    return true;
  }));
  replace(kPolicyRows, rows, listener);
  return {};
}

net::Task<> PolicyRows::follow(metadata::Client& metadata, Listener listener) {
  for (;;) {
    const std::uint64_t seen = changed_.version();
    std::set<std::string> stale;
    {
      const std::scoped_lock lock(mutex_);
      stale.swap(stale_);
    }
    for (const std::string& prefix : stale) {
      if (const auto rows = co_await read_rows(metadata, prefix, metadata::Read::kLocal)) {
        replace(prefix, *rows, listener);
      } else {
        changed(prefix);
        KR_CO_CHECK(co_await net::sleep_for(1s));
      }
    }
    const auto waited = co_await changed_.wait(seen, 1h);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

net::Task<> PolicyRows::catch_up(metadata::Client& metadata, std::string prefix) {
  for (Duration pause = 2ms; pause < 5s; pause *= 2) {
    KR_CO_TRY(const Rows current, co_await read_rows(metadata, prefix, metadata::Read::kLinearizable));
    if (below(prefix) == current) co_return Result<>();
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
  co_return fail(Code::kUnavailable, "it has not applied the change yet");
}

PolicyRows::Rows PolicyRows::below(const std::string& prefix) const {
  const std::scoped_lock lock(mutex_);
  return {rows_.lower_bound(prefix), rows_.lower_bound(prefix + '\xff')};
}

void PolicyRows::replace(const std::string& prefix, const Rows& current, const Listener& listener) {
  Changes changes(current.begin(), current.end());
  for (const auto& [name, value] : below(prefix))
    if (changes[name] == value) changes.erase(name);
  listener(changes);
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, value] : changes) {
    rows_.erase(name);
    if (value) rows_.emplace(name, *value);
  }
}

}  // namespace kraken::teams
