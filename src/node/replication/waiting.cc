#include "src/node/replication/waiting.h"

#include <algorithm>

namespace kraken::replication {
namespace {

constexpr std::size_t kEntriesMax = 100'000;
constexpr Duration kForgottenAfter = std::chrono::minutes(2);

}  // namespace

Waiting::Waiting(std::string remote)
    : remote_(std::move(remote)),
      lag_(metrics::gauge("kraken_replication_lag_seconds",
                          "Age in seconds of the oldest tag or manifest waiting for replication to a remote, in the "
                          "shards that this node leads",
                          {{"remote", remote_}})),
      count_(
          metrics::gauge("kraken_replication_waiting",
                         "Tags and manifests waiting for replication to a remote, in the shards that this node leads",
                         {{"remote", remote_}})) {}

Waiting::~Waiting() {
  lag_.set(0);
  count_.set(0);
}

void Waiting::add(const std::string& task, std::string name, MonotonicTime since) {
  const std::scoped_lock lock(mutex_);
  if (entries_.size() >= kEntriesMax && !entries_.contains(task)) return;
  const auto [entry, is_new] = entries_.try_emplace(task);
  if (is_new) entry->second = {.name = std::move(name), .since = since, .again = {}, .failures = 0, .error = {}};
  entry->second.again = MonotonicTime::max();
}

bool Waiting::has(const std::string& task) const {
  const std::scoped_lock lock(mutex_);
  return entries_.contains(task);
}

std::uint32_t Waiting::failed(const std::string& task, const Error& error) {
  const std::scoped_lock lock(mutex_);
  const auto entry = entries_.find(task);
  if (entry == entries_.end()) return 1;
  entry->second.error = error.detail;
  return ++entry->second.failures;
}

void Waiting::postponed(const std::string& task, MonotonicTime again) {
  const std::scoped_lock lock(mutex_);
  if (const auto entry = entries_.find(task); entry != entries_.end()) entry->second.again = again;
}

void Waiting::done(const std::string& task) {
  const std::scoped_lock lock(mutex_);
  entries_.erase(task);
}

void Waiting::set_trouble(std::string why) {
  const std::scoped_lock lock(mutex_);
  trouble_ = std::move(why);
}

RemoteState Waiting::state() {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime time = monotonic_now();
  std::erase_if(entries_, [&](const auto& entry) {
    return entry.second.again != MonotonicTime::max() && entry.second.again + kForgottenAfter < time;
  });
  std::vector<const Entry*> entries;
  for (const auto& [task, entry] : entries_) entries.push_back(&entry);
  const auto shown = entries.begin() + static_cast<std::ptrdiff_t>(std::min(kLateShown, entries.size()));
  std::ranges::partial_sort(entries, shown, {}, &Entry::since);
  RemoteState state{.name = remote_, .why = entries.empty() ? "" : trouble_, .waiting = entries.size(), .oldest = {}};
  for (auto entry = entries.begin(); entry != shown; ++entry)
    state.oldest.push_back({.name = (*entry)->name,
                            .age = time - (*entry)->since,
                            .error = (*entry)->error.empty() ? state.why : (*entry)->error});
  count_.set(static_cast<double>(state.waiting));
  lag_.set(state.oldest.empty() ? 0 : std::chrono::duration<double>(state.oldest.front().age).count());
  return state;
}

}  // namespace kraken::replication
