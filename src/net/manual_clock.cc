#include "src/net/manual_clock.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <memory>
#include <utility>

#include "src/net/timer.h"

namespace kraken::net {

namespace asio = boost::asio;

namespace {

constexpr Duration kSettleTimeout = std::chrono::minutes(1);

std::atomic<ManualClock*> current_clock = nullptr;
thread_local bool ran_probe = false;

}  // namespace

ManualClock::ManualClock()
    : start_(std::chrono::ceil<std::chrono::seconds>(system_clock().monotonic())),
      wall_start_(std::chrono::ceil<std::chrono::seconds>(system_clock().wall())) {
  KR_ASSERT(current() == nullptr);
  current_clock = this;
  replace_system_clock(this);
}

ManualClock::~ManualClock() {
  settle();  // a DNS lookup can outlive its loop
  KR_ASSERT(loops_.empty());
  replace_system_clock(nullptr);
  current_clock = nullptr;
}

ManualClock* ManualClock::current() { return current_clock; }

void ManualClock::advance(Duration duration) {
  advance_until([] { return false; }, duration);
}

Result<> ManualClock::run(const Executor& loop, Task<> task, Duration limit) {
  std::optional<Result<>> result;
  std::optional<std::exception_ptr> ended;
  boost::asio::co_spawn(loop, detail::quiet(std::move(task), result),
                        [&ended](std::exception_ptr exception) { ended = exception; });
  const bool ended_within_limit = advance_until([&] { return ended.has_value(); }, limit);
  KR_ASSERT(ended_within_limit);
  return detail::outcome(*ended, std::move(result));
}

bool ManualClock::advance_until(const std::function<bool()>& done, Duration limit) {
  for (;;) {
    settle();
    if (done()) return true;
    if (limit <= Duration::zero()) return false;
    const Duration step = std::min(settle(), limit);  // again, because `done` may have used a loop
    elapsed_ = elapsed() + step;
    limit -= step;
  }
}

std::move_only_function<void()> ManualClock::track(std::move_only_function<void()> job) {
  ManualClock* clock = current();
  if (clock == nullptr) return job;
  struct Release {
    void operator()(ManualClock* held) const {
      const std::scoped_lock lock(held->mutex_);
      --held->jobs_;
      held->changed_.notify_all();
    }
  };
  const std::scoped_lock lock(clock->mutex_);
  ++clock->jobs_;
  // In this order, because the job's destructor may post to a loop.
  return [held = std::pair(std::unique_ptr<ManualClock, Release>(clock), std::move(job))]() mutable { held.second(); };
}

void ManualClock::attach(asio::io_context& loop) {
  const std::scoped_lock lock(mutex_);
  loops_.insert(&loop);
}

void ManualClock::serve(asio::io_context& loop) {
  while (loop.run_one() > 0)
    if (!std::exchange(ran_probe, false)) ++handlers_run_;
  const std::scoped_lock lock(mutex_);
  loops_.erase(&loop);
  probing_.erase(&loop);
  changed_.notify_all();
}

// Called under the reactor's lock, so it cannot take `mutex_`.
void ManualClock::expect_timer(Duration remaining) {
  Duration next = next_timer_;
  while (remaining < next && !next_timer_.compare_exchange_weak(next, remaining)) continue;
}

// Everything is idle if a round of probes began without jobs, and no other handler ran during it.
Duration ManualClock::settle() {
  const auto deadline = std::chrono::steady_clock::now() + kSettleTimeout;
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait_until(lock, deadline, [&] { return jobs_ == 0; });
    const std::uint64_t before = handlers_run_;
    next_timer_ = Duration::max();
    probing_ = loops_;
    for (asio::io_context* loop : loops_) probe(*loop);
    changed_.wait_until(lock, deadline, [&] { return probing_.empty(); });
    const bool settles_in_time = std::chrono::steady_clock::now() < deadline;
    KR_ASSERT(settles_in_time);
    if (handlers_run_ == before) return next_timer_;
  }
}

// An expired timer makes the reactor poll its sockets, queue all timers that are due, and report the next one to
// expect_timer. The second handler runs after everything that this queued.
void ManualClock::probe(asio::io_context& loop) {
  auto owned = std::make_unique<Timer>(loop, TimerClock::time_point());
  Timer& timer = *owned;
  timer.async_wait([this, &loop, owned = std::move(owned)](const boost::system::error_code&) mutable {
    ran_probe = true;
    asio::post(loop, [this, &loop, owned = std::move(owned)] {
      ran_probe = true;
      const std::scoped_lock lock(mutex_);
      probing_.erase(&loop);
      if (probing_.empty()) changed_.notify_all();
    });
  });
}

}  // namespace kraken::net
