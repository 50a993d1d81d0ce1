#pragma once
// Deadlines and hops for whole tasks. A single read or write has its Watchdog (src/net/io.h) instead, which is cheaper.

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "src/net/task.h"
#include "src/net/timer.h"

namespace kraken::net {

/// Calls `call` on the loop after `delay`, unless the loop has ended. Nobody can cancel it or wait for it, so it holds
/// what it works on by a weak pointer.
void later(const Executor& loop, Duration delay, std::function<void()> call);

/// Runs `task`; if it has not ended within `limit` it is cancelled, awaited, and the answer is kDeadlineExceeded
/// (unless it ended well after all). `what` names it in the error.
Task<> with_deadline(Duration limit, Task<> task, std::string what = "deadline");
template <class T>
Task<T> with_deadline(Duration limit, Task<T> task, std::string what = "deadline") {
  std::optional<T> value;
  KR_CO_CHECK(co_await with_deadline(limit, detail::keep(std::move(task), value), std::move(what)));
  co_return *std::move(value);
}

/// For requests that may rightly take long: runs `task`, and cancels it with kUnavailable once `is_alive` has been
/// false for `grace`.
Task<> while_alive(std::function<bool()> is_alive, Task<> task, Duration grace = std::chrono::seconds(2));
template <class T>
Task<T> while_alive(std::function<bool()> is_alive, Task<T> task, Duration grace = std::chrono::seconds(2)) {
  std::optional<T> value;
  KR_CO_CHECK(co_await while_alive(std::move(is_alive), detail::keep(std::move(task), value), grace));
  co_return *std::move(value);
}

/// Runs `task` on another loop and comes back to this one with what it gave. Cancelling the caller cancels the task.
Task<> on(Executor executor, Task<> task);
template <class T>
Task<T> on(Executor executor, Task<T> task) {
  std::optional<T> value;
  KR_CO_CHECK(co_await on(std::move(executor), detail::keep(std::move(task), value)));
  co_return *std::move(value);
}

}  // namespace kraken::net
