#pragma once
// Makes garbage collection and retention the lowest class of work. While they compete with clients, steps become small,
// so that no request queues behind a long one, and each is followed by a pause in proportion to its duration.
// Threads: any.

#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

#include "src/base/clock.h"
#include "src/net/task.h"

namespace kraken::upkeep {

/// blobs::Disk::push_load, which counts all requests for content while the node is short of CPU. Called from any loop.
using PushLoad = std::function<Duration()>;
inline Duration no_push_load() { return {}; }

class Throttle {
 public:
  struct Step {
    std::uint32_t size = 0;
    MonotonicTime began{};
    double contention = 0;
  };

  explicit Throttle(PushLoad load, const Clock& clock = system_clock())
      : load_(std::move(load)), clock_(clock), sampled_at_(clock_.monotonic()), sampled_load_(load_()) {}

  Step begin_step(std::uint32_t full_size = 1);
  /// Returns the time to wait before the next step.
  Duration pause_after(const Step& step) const;
  /// Waits for that time.
  net::Task<> end_step(Step step) const;

 private:
  const PushLoad load_;
  const Clock& clock_;
  std::mutex mutex_;  // guards the rest
  MonotonicTime sampled_at_;
  Duration sampled_load_;
  double contention_ = 0;  // from 0 to 1
};

}  // namespace kraken::upkeep
