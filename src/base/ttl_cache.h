#pragma once
// A bounded cache whose entries expire. A full one evicts an expired entry, or else the least recently used, in
// constant time. Keys should be hard to choose, such as hashes. Threads: any.

#include <cstddef>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "src/base/clock.h"

namespace kraken {

template <class Value>
class TtlCache {
 public:
  explicit TtlCache(std::size_t most) : most_(most) {}

  std::optional<Value> find(const std::string& key, WallTime now) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(key);
    if (found == entries_.end() || found->second.expiry->first <= now) return std::nullopt;
    by_use_.splice(by_use_.end(), by_use_, found->second.use);
    return found->second.value;
  }

  /// Replaces the key's entry. If `until` has passed, it only removes it.
  void add(std::string key, Value value, WallTime until, WallTime now) {
    const std::scoped_lock lock(mutex_);
    erase(key);
    if (until <= now) return;
    auto& [stored_key, entry] = *entries_.emplace(std::move(key), Entry{std::move(value)}).first;
    entry.expiry = by_expiry_.emplace_hint(by_expiry_.end(), until, &stored_key);
    entry.use = by_use_.insert(by_use_.end(), &stored_key);
    if (entries_.size() <= most_) return;
    const auto& [earliest, earliest_key] = *by_expiry_.begin();
    erase(earliest <= now ? *earliest_key : *by_use_.front());
  }

 private:
  // Both point to the keys of entries_.
  using ByExpiry = std::multimap<WallTime, const std::string*>;
  using ByUse = std::list<const std::string*>;
  struct Entry {
    Value value;
    ByExpiry::iterator expiry = {};
    ByUse::iterator use = {};
  };

  void erase(const std::string& key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    by_expiry_.erase(found->second.expiry);
    by_use_.erase(found->second.use);
    entries_.erase(found);
  }

  const std::size_t most_;
  mutable std::mutex mutex_;
  std::unordered_map<std::string, Entry> entries_;
  ByExpiry by_expiry_;
  mutable ByUse by_use_;  // least recently used first
};

}  // namespace kraken
