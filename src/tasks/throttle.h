#pragma once
// Paces bulk deletion by how much it competes with pushes. Deletion pauses at the end of each period of the wall clock,
// so all workers of all nodes pause together; otherwise each would use the capacity that the others leave for pushes.
// The pause grows with the time that pushes were active, up to half the period, so it at most doubles the total.
// Threads: one owner.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "src/base/clock.h"

namespace kraken::tasks {

/// blobs::Service::push_load. Called from any loop.
using PushLoad = std::function<Duration()>;

class Throttle {
 public:
  explicit Throttle(PushLoad load, const Clock& clock = system_clock())
      : load_(std::move(load)), clock_(clock), sampled_at_(clock_.monotonic()), sampled_load_(load_()) {}

  /// Steps are smaller under contention, since a push may queue behind a whole one.
  std::uint32_t step_size(std::uint32_t full_size) const {
    return paused_share_ < kPausedShareMax ? full_size : std::min(full_size, kContendedSize);
  }

  /// How long to wait before the next step.
  Duration pause() {
    sample();
    const Duration rest_of_period = kPeriod - clock_.wall().time_since_epoch() % kPeriod;
    return rest_of_period < kPeriod * paused_share_ ? rest_of_period : Duration::zero();
  }

 private:
  void sample() {
    const MonotonicTime now = clock_.monotonic();
    if (now - sampled_at_ < kPeriod) return;
    const Duration load = load_();
    const Duration pushing = load - std::exchange(sampled_load_, load);
    const Duration elapsed = now - std::exchange(sampled_at_, now);
    paused_share_ = std::min(kPushWeight * pushing / elapsed, kPausedShareMax);
  }

  static constexpr Duration kPeriod = std::chrono::seconds(2);  // long against one step and against clock skew
  static constexpr double kPausedShareMax = 0.5;
  static constexpr double kPushWeight = 4;  // a node sees only its own part of a push
  static constexpr std::uint32_t kContendedSize = 64;
  const PushLoad load_;
  const Clock& clock_;
  MonotonicTime sampled_at_;
  Duration sampled_load_;
  double paused_share_ = 0;
};

}  // namespace kraken::tasks
