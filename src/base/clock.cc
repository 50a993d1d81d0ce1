#include "src/base/clock.h"

#include <atomic>
#include <ctime>

namespace kraken {
namespace {
std::atomic<const Clock*> replacement_clock = nullptr;
}  // namespace

void replace_system_clock(const Clock* clock) { replacement_clock = clock; }

MonotonicTime SystemClock::monotonic() const {
  if (const Clock* other = replacement_clock) return other->monotonic();
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

WallTime SystemClock::wall() const {
  if (const Clock* other = replacement_clock) return other->wall();
  return std::chrono::system_clock::now();
}

const Clock& system_clock() {
  static const SystemClock clock;
  return clock;
}

}  // namespace kraken
