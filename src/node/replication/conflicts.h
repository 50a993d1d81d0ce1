#pragma once
// The latest tags that two clusters took pushes of at once, for `kraken status`: somebody's push was replaced, and has
// to hear of it. Threads: any.

#include <deque>
#include <mutex>
#include <string>
#include <vector>

#include "src/base/clock.h"

namespace kraken::remotes {

class Conflicts {
 public:
  void add(std::string words) {
    const std::scoped_lock lock(mutex_);
    latest_.push_front({.words = std::move(words), .at = system_clock().monotonic()});
    if (latest_.size() > kShownMax) latest_.pop_back();
  }
  /// Of the last hour, the latest first.
  std::vector<std::string> latest() const {
    const std::scoped_lock lock(mutex_);
    std::vector<std::string> words;
    for (const Conflict& one : latest_)
      if (system_clock().monotonic() - one.at < kShownFor) words.push_back(one.words);
    return words;
  }

 private:
  static constexpr std::size_t kShownMax = 10;
  static constexpr Duration kShownFor = std::chrono::hours(1);
  struct Conflict {
    std::string words;
    MonotonicTime at{};
  };
  mutable std::mutex mutex_;
  std::deque<Conflict> latest_;
};

}  // namespace kraken::remotes
