#include "src/net/deadline.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/dispatch.hpp>

#include <memory>

namespace kraken::net {

namespace asio = boost::asio;

namespace {

/// A timer that cancels a coroutine when it fires, and again every 50 ms until it is disarmed: the coroutine may be
/// between two waits, where a cancellation finds nothing to cancel.
struct Alarm : std::enable_shared_from_this<Alarm> {
  explicit Alarm(const Executor& executor) : timer(executor) {}

  void arm(Duration after) {
    timer.expires_after(after);
    timer.async_wait([self = shared_from_this()](const boost::system::error_code& ec) {
      if (ec || self->disarmed) return;
      self->fired = true;
      self->arm(std::chrono::milliseconds(50));
      self->signal.emit(asio::cancellation_type::all);
    });
  }

  void disarm() {
    disarmed = true;
    timer.cancel();
  }

  Timer timer;
  asio::cancellation_signal signal;
  bool fired = false;
  bool disarmed = false;
};

/// Runs `task` until the alarm that `watch` arms has fired. `watch` also words the errors.
template <class Watch>
Task<> with_alarm(Task<> task, Watch watch) {
  auto executor = co_await asio::this_coro::executor;
  auto cancellation = co_await asio::this_coro::cancellation_state;
  if (cancellation.cancelled() != asio::cancellation_type::none) co_return watch.cancelled();
  auto alarm = std::make_shared<Alarm>(executor);
  watch.arm(alarm);
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([alarm](asio::cancellation_type type) { alarm->signal.emit(type); });
  auto token = asio::bind_cancellation_slot(alarm->signal.slot(), kTuple);
  std::optional<Result<>> result;
  auto [exception] = co_await asio::co_spawn(executor, detail::quiet(std::move(task), result), token);
  alarm->disarm();
  auto outcome = detail::outcome(exception, std::move(result));
  if (alarm->fired && !outcome && outcome.error().code == Code::kCancelled) co_return watch.expired();
  co_return outcome;
}

struct TimeLimit {
  void arm(const std::shared_ptr<Alarm>& alarm) const { alarm->arm(limit); }
  auto cancelled() const { return fail(Code::kCancelled, "{}: cancelled", what); }
  auto expired() const {
    return fail(Code::kDeadlineExceeded, "{}: timed out after {} ms", what,
                std::chrono::duration_cast<std::chrono::milliseconds>(limit).count());
  }
  Duration limit;
  std::string what;
};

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

}  // namespace

void later(const Executor& loop, Duration delay, std::function<void()> call) {
  const auto timer = std::make_shared<Timer>(loop, delay);
  timer->async_wait([timer, call = std::move(call)](const boost::system::error_code&) { call(); });
}

Task<> with_deadline(Duration limit, Task<> task, std::string what) {
  return with_alarm(std::move(task), TimeLimit{limit, std::move(what)});
}

Task<> while_alive(std::function<bool()> is_alive, Task<> task, Duration grace) {
  return with_alarm(std::move(task), Liveness{std::move(is_alive), grace});
}

Task<> on(Executor executor, Task<> task) {
  auto cancellation = co_await asio::this_coro::cancellation_state;
  auto signal = std::make_shared<asio::cancellation_signal>();
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([signal, executor](asio::cancellation_type type) {
      asio::dispatch(executor, [signal, type] { signal->emit(type); });
    });
  auto token = asio::bind_cancellation_slot(signal->slot(), kTuple);
  std::optional<Result<>> result;
  auto [exception] = co_await asio::co_spawn(executor, detail::quiet(std::move(task), result), token);
  co_return detail::outcome(exception, std::move(result));
}

}  // namespace kraken::net
