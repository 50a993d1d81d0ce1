#pragma once
// Paces bulk deletion while it competes with pushes: steps become small, so that no push queues behind a long one, and
// each is followed by a pause in proportion to its duration.
// Threads: one owner.

#include <cstdint>
#include <functional>
#include <utility>

#include "src/base/clock.h"

namespace kraken::tasks {

/// blobs::Disk::push_load. Called from any loop.
using PushLoad = std::function<Duration()>;

class Throttle {
 public:
  explicit Throttle(PushLoad load, const Clock& clock = system_clock())
      : load_(std::move(load)), clock_(clock), sampled_at_(clock_.monotonic()), sampled_load_(load_()) {}

  /// Starts a step, and returns its size.
  std::uint32_t begin_step(std::uint32_t full_size);
  /// Returns the time to wait before the next one.
  Duration end_step() const;

 private:
  const PushLoad load_;
  const Clock& clock_;
  MonotonicTime sampled_at_;
  Duration sampled_load_;
  MonotonicTime step_began_{};
  double contention_ = 0;  // from 0 to 1
};

}  // namespace kraken::tasks
