#pragma once
// Paces bulk deletion by how much it competes with pushes. After each step it pauses in proportion to the time that
// pushes were active during that step, but never for longer than the step took, so pauses at most double the total.
// Threads: one owner.

#include <algorithm>
#include <cstdint>
#include <functional>

#include "src/base/clock.h"

namespace kraken::tasks {

/// blobs::Service::push_load. Called from any loop.
using PushLoad = std::function<Duration()>;

class Throttle {
 public:
  explicit Throttle(PushLoad load, const Clock& clock = system_clock()) : load_(std::move(load)), clock_(clock) {}

  /// Returns the size of this step. Steps are smaller under contention, since a push may queue behind a whole one.
  std::uint32_t begin(std::uint32_t full_size) {
    began_ = clock_.monotonic();
    load_before_ = load_();
    return is_contended_ ? std::min(full_size, kContendedSize) : full_size;
  }

  /// Returns how long to pause.
  Duration end() {
    const Duration limit = clock_.monotonic() - began_;
    const Duration overlap = (load_() - load_before_) * kPushWeight;
    is_contended_ = overlap > limit;
    return std::min(overlap, limit);
  }

 private:
  static constexpr std::uint32_t kContendedSize = 64;
  static constexpr int kPushWeight = 4;  // a node sees only its own part of a push
  const PushLoad load_;
  const Clock& clock_;
  MonotonicTime began_{};
  Duration load_before_{};
  bool is_contended_ = false;
};

}  // namespace kraken::tasks
