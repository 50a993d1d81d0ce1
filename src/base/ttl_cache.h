#pragma once
// A bounded cache whose entries expire. Keys should be hard to choose, such as hashes. Threads: any.

#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <string>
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
    if (found == entries_.end() || found->second.until <= now) return std::nullopt;
    return found->second.value;
  }

  void add(std::string key, Value value, WallTime until, WallTime now) {
    const std::scoped_lock lock(mutex_);
    if (entries_.size() >= most_)
      std::erase_if(entries_, [now](const auto& entry) { return entry.second.until <= now; });
    // Keys are in no order, so the new one's neighbour is a random choice. Were it always the first, the highest keys
    // would stay for ever.
    if (entries_.size() >= most_) {
      const auto neighbour = entries_.lower_bound(key);
      entries_.erase(neighbour == entries_.end() ? entries_.begin() : neighbour);
    }
    entries_.insert_or_assign(std::move(key), Entry{std::move(value), until});
  }

 private:
  struct Entry {
    Value value;
    WallTime until;
  };
  const std::size_t most_;
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;
};

}  // namespace kraken
