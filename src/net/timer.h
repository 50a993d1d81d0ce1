#pragma once
// The timer of all loops. It follows the machine's steady clock, or a test's ManualClock (manual_clock.h).
// Threads: a timer belongs to one loop; any thread may read the clock.

#include <boost/asio/basic_waitable_timer.hpp>
#include <chrono>

#include "src/base/clock.h"

namespace kraken::net {

/// Unlike Clock::monotonic, it stands still while the host is suspended.
MonotonicTime steady_now();

/// Asio's Clock and WaitTraits.
struct TimerClock {
  using duration = Duration;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<TimerClock>;
  static constexpr bool is_steady = true;

  static time_point now() { return time_point(steady_now()); }
  /// How long a loop may sleep, in real time, if its next timer expires after `remaining`.
  static Duration to_wait_duration(Duration remaining);
};

using Timer = boost::asio::basic_waitable_timer<TimerClock, TimerClock>;

}  // namespace kraken::net
