#pragma once
// Deadlines and hops for whole tasks. A single read or write has its Watchdog (src/net/io.h) instead, which is cheaper.

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/dispatch.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/net/task.h"
#include "src/net/timer.h"

namespace kraken::net {

namespace detail {

/// A timer that cancels a coroutine when it fires, and again every 50 ms until it is disarmed: the coroutine may be
/// between two waits, where a cancellation finds nothing to cancel.
struct Alarm : std::enable_shared_from_this<Alarm> {
  explicit Alarm(const Executor& executor) : timer(executor) {}
  void arm(Duration after);
  void disarm();
  Timer timer;
  boost::asio::cancellation_signal signal;
  bool fired = false;
  bool disarmed = false;
};

/// Runs `task` until the alarm that `watch` arms has fired. `watch` also words the errors.
template <class T, class Watch>
Task<T> with_alarm(Task<T> task, Watch watch) {
  auto executor = co_await boost::asio::this_coro::executor;
  auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  if (cancellation.cancelled() != boost::asio::cancellation_type::none) co_return watch.cancelled();
  auto alarm = std::make_shared<Alarm>(executor);
  watch.arm(alarm);
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([alarm](boost::asio::cancellation_type type) { alarm->signal.emit(type); });
  auto token = boost::asio::bind_cancellation_slot(alarm->signal.slot(), kTuple);
  std::optional<Result<T>> result;
  auto [exception] = co_await boost::asio::co_spawn(executor, quiet(std::move(task), result), token);
  alarm->disarm();
  auto outcome = detail::outcome(exception, std::move(result));
  if (alarm->fired && !outcome && outcome.error().code == Code::kCancelled) co_return watch.expired();
  co_return outcome;
}

struct Deadline {
  void arm(const std::shared_ptr<Alarm>& alarm) const { alarm->arm(limit); }
  auto cancelled() const { return fail(Code::kCancelled, "{}: cancelled", what); }
  auto expired() const {
    return fail(Code::kDeadlineExceeded, "{}: timed out after {} ms", what,
                std::chrono::duration_cast<std::chrono::milliseconds>(limit).count());
  }
  Duration limit;
  std::string what;
};

}  // namespace detail

/// Calls `call` on the loop after `delay`, unless the loop has ended. Nobody can cancel it or wait for it, so it holds
/// what it works on by a weak pointer.
void later(const Executor& loop, Duration delay, std::function<void()> call);

/// Runs `task`; if it has not ended within `limit` it is cancelled, awaited, and the answer is kDeadlineExceeded
/// (unless it ended well after all). `what` names it in the error.
template <class T>
Task<T> with_deadline(Duration limit, Task<T> task, std::string what = "deadline") {
  return detail::with_alarm(std::move(task), detail::Deadline{limit, std::move(what)});
}

/// Runs `task` on another loop and comes back to this one with what it gave. Cancelling the caller cancels the task.
template <class T>
Task<T> on(Executor executor, Task<T> task) {
  auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  auto signal = std::make_shared<boost::asio::cancellation_signal>();
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([signal, executor](boost::asio::cancellation_type type) {
      boost::asio::dispatch(executor, [signal, type] { signal->emit(type); });
    });
  auto token = boost::asio::bind_cancellation_slot(signal->slot(), kTuple);
  std::optional<Result<T>> result;
  auto [exception] = co_await boost::asio::co_spawn(executor, detail::quiet(std::move(task), result), token);
  co_return detail::outcome(exception, std::move(result));
}

}  // namespace kraken::net
