#pragma once
// For requests that may rightly take long: gives up when the other side is known to be dead, not after a fixed time.

#include "src/net/deadline.h"

namespace kraken::net {
namespace detail {

inline void check_alive(const std::shared_ptr<Alarm>& alarm, std::function<bool()> is_alive, int misses) {
  constexpr int kMissesMax = 4;
  if (misses == kMissesMax) return alarm->arm(Duration::zero());
  alarm->timer.expires_after(std::chrono::milliseconds(500));
  alarm->timer.async_wait([alarm, is_alive = std::move(is_alive), misses](boost::system::error_code ec) {
    if (!ec && !alarm->disarmed) check_alive(alarm, is_alive, is_alive() ? 0 : misses + 1);
  });
}

}  // namespace detail

/// Runs `task`, and cancels it with kUnavailable once `is_alive` has been false for two seconds.
template <class T>
Task<T> while_alive(std::function<bool()> is_alive, Task<T> task) {
  auto executor = co_await boost::asio::this_coro::executor;
  auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  auto alarm = std::make_shared<detail::Alarm>(executor);
  detail::check_alive(alarm, std::move(is_alive), 0);
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([alarm](boost::asio::cancellation_type type) { alarm->signal.emit(type); });
  auto token = boost::asio::bind_cancellation_slot(alarm->signal.slot(), kTuple);
  std::optional<Result<T>> result;
  auto [exception] = co_await boost::asio::co_spawn(executor, detail::quiet(std::move(task), result), token);
  alarm->disarm();
  auto outcome = detail::outcome(exception, std::move(result));
  if (alarm->fired && !outcome && outcome.error().code == Code::kCancelled)
    co_return fail(Code::kUnavailable, "no response");
  co_return outcome;
}

}  // namespace kraken::net
