#pragma once
// Renewed: a login that ends, such as a token. It is asked for anew 5 minutes before its end, once for all who wait; if
// that fails, the one there is goes on until its end. Threads: any loop.

#include <algorithm>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "src/base/clock.h"
#include "src/net/single_flight.h"
#include "src/net/task.h"

namespace kraken::backend {

/// What somebody gave, and for how long.
template <class Login>
struct Lasting {
  Login login;
  Duration lasts{};
};

/// Asks for a new one.
template <class Login>
using AskLogin = std::function<net::Task<Lasting<Login>>()>;

template <class Login>
class Renewed {
 public:
  /// `clock`, and whatever `ask` uses, outlive it.
  Renewed(AskLogin<Login> ask, const Clock& clock) : ask_(std::move(ask)), clock_(clock) {}

  /// One that is good for a while yet.
  net::Task<Login> get() {
    {
      const MonotonicTime now = clock_.monotonic();
      const std::scoped_lock lock(mutex_);
      if (held_ && now < held_->until && (now < held_->renewed_at || renewal_.find({}))) co_return held_->login;
    }
    co_return co_await renewal_.run({}, renew());
  }

  /// The service did not take this one, so that another is needed.
  void drop(const Login& login) {
    const std::scoped_lock lock(mutex_);
    if (held_ && held_->login == login) held_.reset();  // else somebody else was faster
  }

 private:
  static constexpr Duration kRenewedBefore = std::chrono::minutes(5);
  static constexpr Duration kTryAgainAfter = std::chrono::seconds(30);  // while the old one is good

  struct Held {
    Login login;
    MonotonicTime renewed_at{};
    MonotonicTime until{};
  };

  net::Task<Login> renew() {
    auto given = co_await ask_();
    const MonotonicTime now = clock_.monotonic();
    const std::scoped_lock lock(mutex_);
    if (given) {
      const MonotonicTime until = now + given->lasts;
      held_ = Held{.login = std::move(given->login),
                   .renewed_at = until - std::min(kRenewedBefore, given->lasts / 2),
                   .until = until};
    } else if (held_ && now < held_->until) {
      held_->renewed_at = now + kTryAgainAfter;
    } else {
      co_return std::unexpected(std::move(given).error());
    }
    co_return held_->login;
  }

  const AskLogin<Login> ask_;
  const Clock& clock_;
  std::mutex mutex_;
  std::optional<Held> held_;  // by mutex_
  net::SingleFlight<std::monostate, Login> renewal_;
};

}  // namespace kraken::backend
