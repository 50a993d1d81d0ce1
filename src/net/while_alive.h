#pragma once
// For requests that may rightly take long: gives up when the other side is known to be dead, not after a fixed time.

#include "src/net/deadline.h"

namespace kraken::net {
namespace detail {

struct Liveness {
  void arm(const std::shared_ptr<Alarm>& alarm, Duration dead_for = {}) const {
    static constexpr Duration kInterval = std::chrono::milliseconds(250);
    if (dead_for > grace) return alarm->arm(Duration::zero());
    alarm->timer.expires_after(kInterval);
    alarm->timer.async_wait([*this, alarm, dead_for](boost::system::error_code ec) {
      if (!ec && !alarm->disarmed) arm(alarm, is_alive() ? Duration::zero() : dead_for + kInterval);
    });
  }
  auto cancelled() const { return fail(Code::kCancelled, "cancelled"); }
  auto expired() const { return fail(Code::kUnavailable, "no response"); }
  std::function<bool()> is_alive;
  Duration grace;
};

}  // namespace detail

/// Runs `task`, and cancels it with kUnavailable once `is_alive` has been false for `grace`.
template <class T>
Task<T> while_alive(std::function<bool()> is_alive, Task<T> task, Duration grace = std::chrono::seconds(2)) {
  return detail::with_alarm(std::move(task), detail::Liveness{std::move(is_alive), grace});
}

}  // namespace kraken::net
