#pragma once
// Exponential backoff: a delay that doubles from `min` to `max`. Threads: plain values.

#include <algorithm>
#include <cstdint>

#include "src/base/clock.h"

namespace kraken {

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
};

}  // namespace kraken
