#include "src/net/deadline.h"

namespace kraken::net {

namespace asio = boost::asio;

void later(const Executor& loop, Duration delay, std::function<void()> call) {
  const auto timer = std::make_shared<Timer>(loop, delay);
  timer->async_wait([timer, call = std::move(call)](const boost::system::error_code&) { call(); });
}

namespace detail {

namespace {
constexpr Duration kCancelAgain = std::chrono::milliseconds(50);
}

void Alarm::arm(Duration after) {
  timer.expires_after(after);
  timer.async_wait([self = shared_from_this()](const boost::system::error_code& ec) {
    if (ec || self->disarmed) return;
    self->fired = true;
    self->arm(kCancelAgain);
    self->signal.emit(asio::cancellation_type::all);
  });
}

void Alarm::disarm() {
  disarmed = true;
  timer.cancel();
}

}  // namespace detail
}  // namespace kraken::net
