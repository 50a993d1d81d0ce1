#pragma once
// Time that a test controls. While a ManualClock exists, every Timer and system_clock() in the process follow it:
//
//   net::ManualClock clock;  // before the loops, which it must outlive
//   net::Loop loop;
//   clock.run(loop.executor(), net::sleep_for(1h));  // returns at once, an hour later
//
// Time moves from one timer to the next, and only while all loops, file pools and DNS lookups are idle. Work therefore
// takes no time, however busy the machine is. The clock cannot see other threads and processes, or TCP's own timers.
// Threads: any may read it; one, which is no loop, advances it.

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>

#include "src/base/assert.h"
#include "src/net/task.h"

namespace kraken::net {

class ManualClock final : public Clock {
 public:
  /// Starts at the machine's next full second. REQUIRES: no other ManualClock exists.
  ManualClock();
  ~ManualClock() override;
  /// Null outside tests.
  static ManualClock* current();

  MonotonicTime monotonic() const override { return start_ + elapsed(); }
  WallTime wall() const override { return wall_start_ + elapsed(); }
  Duration elapsed() const { return elapsed_; }

  /// Fires each timer on the way at its own time, and returns when everything is idle.
  void advance(Duration duration);
  /// Stops as soon as `done`, which is called while everything is idle. False if `limit` passed first.
  bool advance_until(const std::function<bool()>& done, Duration limit);
  /// Like block_on, but advances while the task waits. REQUIRES: it ends within `limit`.
  Result<> run(const Executor& loop, Task<> task, Duration limit = std::chrono::hours(24));
  template <class T>
  Result<T> run(const Executor& loop, Task<T> task, Duration limit = std::chrono::hours(24)) {
    std::optional<T> value;
    KR_CHECK(run(loop, detail::keep(std::move(task), value), limit));
    return *std::move(value);
  }

  /// Wraps a job for a thread that is no loop, so that time stands still until the job is destroyed.
  /// Without a ManualClock it returns the job unchanged.
  static std::move_only_function<void()> track(std::move_only_function<void()> job);

 private:
  friend class Loop;
  friend struct TimerClock;

  void attach(boost::asio::io_context& loop);
  /// Replaces io_context::run on an attached loop's thread, and detaches the loop when it stops.
  void serve(boost::asio::io_context& loop);
  void expect_timer(Duration remaining);
  /// Waits until everything is idle, and returns the time until the next timer. Aborts after a minute of real time.
  Duration settle();
  void probe(boost::asio::io_context& loop);

  const MonotonicTime start_;
  const WallTime wall_start_;
  std::atomic<Duration> elapsed_{};
  std::atomic<Duration> next_timer_{};
  std::atomic<std::uint64_t> handlers_run_ = 0;  // without probes

  std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  std::set<boost::asio::io_context*> loops_;
  std::set<boost::asio::io_context*> probing_;
  std::size_t jobs_ = 0;
};

}  // namespace kraken::net
