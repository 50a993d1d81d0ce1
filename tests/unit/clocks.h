#pragma once
// Clocks to pass to the code under test. To control timers too, use net::ManualClock. Threads: any.

#include <atomic>
#include <chrono>

#include "src/base/clock.h"

namespace kraken::test {

/// Moves only when the test advances it.
class SteppedClock final : public Clock {
 public:
  SteppedClock() = default;
  explicit SteppedClock(WallTime start) : start_(start) {}

  MonotonicTime monotonic() const override { return std::chrono::hours(1) + elapsed_.load(); }
  WallTime wall() const override { return start_ + elapsed_.load(); }
  void advance(Duration by) { elapsed_ = elapsed_.load() + by; }

 private:
  WallTime start_{std::chrono::days(20'000)};  // 2024-10-04
  std::atomic<Duration> elapsed_{};
};

/// Runs with the machine's clocks, at an offset from each.
class SkewedClock final : public Clock {
 public:
  explicit SkewedClock(Duration monotonic_offset = {}, Duration wall_offset = {})
      : monotonic_offset_(monotonic_offset), wall_offset_(wall_offset) {}

  MonotonicTime monotonic() const override {
    return (is_held_ ? created_ : system_clock().monotonic()) + monotonic_offset_;
  }
  WallTime wall() const override {
    was_wall_read_ = true;
    return system_clock().wall() + wall_offset_;
  }

  /// While it is held, the monotonic time is that of the clock's creation.
  void hold(bool is_held) { is_held_ = is_held; }
  bool was_wall_read() const { return was_wall_read_; }

 private:
  const Duration monotonic_offset_;
  const Duration wall_offset_;
  const MonotonicTime created_ = system_clock().monotonic();
  std::atomic<bool> is_held_ = false;
  mutable std::atomic<bool> was_wall_read_ = false;
};

}  // namespace kraken::test
