#include "src/net/timer.h"

#include "src/net/manual_clock.h"

namespace kraken::net {

MonotonicTime steady_now() {
  if (const ManualClock* manual = ManualClock::current()) return manual->monotonic();
  return std::chrono::steady_clock::now().time_since_epoch();
}

Duration TimerClock::to_wait_duration(Duration remaining) {
  ManualClock* manual = ManualClock::current();
  if (manual == nullptr || remaining <= Duration::zero()) return remaining;
  manual->expect_timer(remaining);
  return std::chrono::hours(1);  // the clock wakes the loop
}

}  // namespace kraken::net
