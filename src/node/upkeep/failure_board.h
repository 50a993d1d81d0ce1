#pragma once
// Background work that keeps failing, for `kraken status`. Threads: any.

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/base/clock.h"

namespace kraken::tasks {

class FailureBoard {
 public:
  /// The message stays for `lasts`, which should exceed the time until the next attempt.
  void report(const std::string& key, std::string message, Duration lasts) {
    const MonotonicTime now = system_clock().monotonic();
    const std::scoped_lock lock(mutex_);
    std::erase_if(entries_, [now](const auto& entry) { return entry.second.until <= now; });
    if (entries_.size() < kEntriesMax || entries_.contains(key)) entries_[key] = {std::move(message), now + lasts};
  }

  void resolve(const std::string& key) {
    const std::scoped_lock lock(mutex_);
    entries_.erase(key);
  }

  std::vector<std::string> messages() const {
    std::vector<std::string> all;
    const std::scoped_lock lock(mutex_);
    for (const auto& [key, entry] : entries_)
      if (entry.until > system_clock().monotonic()) all.push_back(entry.message);
    return all;
  }

 private:
  static constexpr std::size_t kEntriesMax = 10;
  struct Entry {
    std::string message;
    MonotonicTime until{};
  };
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;
};

}  // namespace kraken::tasks
