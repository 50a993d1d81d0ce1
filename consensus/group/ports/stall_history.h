#pragma once
// Detects that a loop keeps waiting for CPU time, as it does under a quota. Its peers probably wait too, and an
// election would only add to their work.

#include <array>

#include "src/base/clock.h"

namespace kraken::group {

class StallHistory {
 public:
  /// A timer that was `due` runs `now`. A single pause, however long, is no shortage of CPU time.
  void record(MonotonicTime due, MonotonicTime now) {
    if (now - kStall >= due) stalls_ = {stalls_[1], stalls_[2], now};
  }

  /// What to add to the election timeout.
  Duration grace(MonotonicTime now) const { return stalls_.front() > now - kWindow ? kGrace : Duration::zero(); }

 private:
  static constexpr Duration kStall = std::chrono::milliseconds(60);
  static constexpr Duration kWindow = std::chrono::seconds(5);
  static constexpr Duration kGrace = std::chrono::seconds(4);

  std::array<MonotonicTime, 3> stalls_{MonotonicTime::min(), MonotonicTime::min(), MonotonicTime::min()};
};

}  // namespace kraken::group
