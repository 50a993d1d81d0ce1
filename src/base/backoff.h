#pragma once
// Exponential backoff: a delay that doubles from `min` to `max`. Threads: plain values.

#include <algorithm>
#include <cstdint>

#include "src/base/clock.h"
#include "src/base/rng.h"

namespace kraken {

/// From three quarters to all of `delay`, so that hosts that failed together do not return together.
inline Duration jittered(Duration delay) {
  thread_local Rng rng(random_seed());
  return delay - std::chrono::duration_cast<Duration>(delay * rng.unit() / 4);
}

struct Backoff {
  Duration min;
  Duration max;

  /// The delay that follows `previous`, which is zero before the first failure.
  constexpr Duration next(Duration previous) const { return std::min(std::max(2 * previous, min), max); }

  /// The delay after this many failures in a row.
  constexpr Duration after(std::uint32_t failures) const {
    Duration delay = next({});
    for (; failures > 1 && delay < max; --failures) delay = next(delay);
    return delay;
  }

  /// `after`, with jitter.
  Duration delay(std::uint32_t failures) const { return jittered(after(failures)); }
};

}  // namespace kraken
