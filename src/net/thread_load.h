#pragma once
// How much of a core the calling thread has used lately. Threads: always the same one.

#include <ctime>

#include "src/base/clock.h"
#include "src/base/human.h"

namespace kraken::net {

class ThreadLoad {
 public:
  /// From 0 to 1. Cheap between two measurements.
  double at(MonotonicTime now) {
    if (now - measured_at_ < kPeriod) return load_;
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    const Duration used = std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
    return load_ = in_seconds(used - std::exchange(used_, used)) / in_seconds(now - std::exchange(measured_at_, now));
  }

 private:
  static constexpr Duration kPeriod = std::chrono::milliseconds(25);
  MonotonicTime measured_at_{};
  Duration used_{};
  double load_ = 0;
};

}  // namespace kraken::net
