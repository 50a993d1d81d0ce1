#pragma once
// For requests that may rightly take long: gives up when the other side is known to be dead, not after a fixed time.

#include "src/net/deadline.h"

namespace kraken::net {
namespace detail {

inline void check_alive(const std::shared_ptr<Alarm>& alarm, std::function<bool()> is_alive, Duration grace,
                        Duration dead_for) {
  static constexpr Duration kInterval = std::chrono::milliseconds(250);
  if (dead_for > grace) return alarm->arm(Duration::zero());
  alarm->timer.expires_after(kInterval);
  alarm->timer.async_wait([alarm, is_alive = std::move(is_alive), grace, dead_for](boost::system::error_code ec) {
    if (!ec && !alarm->disarmed)
      check_alive(alarm, is_alive, grace, is_alive() ? Duration::zero() : dead_for + kInterval);
  });
}

}  // namespace detail

/// Runs `task`, and cancels it with kUnavailable once `is_alive` has been false for `grace`.
template <class T>
Task<T> while_alive(std::function<bool()> is_alive, Task<T> task, Duration grace = std::chrono::seconds(2)) {
  auto executor = co_await boost::asio::this_coro::executor;
  auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  if (cancellation.cancelled() != boost::asio::cancellation_type::none) co_return fail(Code::kCancelled, "cancelled");
  auto alarm = std::make_shared<detail::Alarm>(executor);
  detail::check_alive(alarm, std::move(is_alive), grace, Duration::zero());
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
