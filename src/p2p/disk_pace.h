#pragma once
// Whether the cache disk holds downloads back. Writes go to the page cache, and the kernel blocks them only once the
// disk has fallen far behind. Threads: `watch` on any, the rest on one.

#include <mutex>
#include <set>

#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::p2p {

class DiskPace {
 public:
  /// Runs a write to the cache.
  Result<> watch(const std::function<Result<>()>& write);
  /// Whether one waits for the disk right now, and not merely for a core.
  bool is_blocked() const;
  /// Several times a second while anything is downloaded.
  void sample(MonotonicTime now, bool is_blocked);
  /// Stays true for a while, since nothing is written meanwhile.
  bool is_slow(MonotonicTime now) const { return now < slow_until_; }

 private:
  mutable std::mutex mutex_;
  std::set<int> writers_;  // thread IDs; guarded by mutex_
  double blocked_share_ = 0;
  MonotonicTime sampled_at_{}, slow_until_{};
};

}  // namespace kraken::p2p
