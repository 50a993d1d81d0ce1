#pragma once
// Lets an agent stop between pulls. A pull is a series of requests, so draining open requests is not enough.
// Threads: any.

#include <atomic>
#include <thread>

#include "http/router.h"
#include "src/base/clock.h"

namespace kraken::agent {

class RunningPulls {
 public:
  /// Makes handlers count their requests for a repository. This outlives them.
  http::Wrapper counter() {
    return [this](http::Handler inner, const http::Route&) {
      return [this, handler = std::move(inner)](http::Exchange& exchange) {
        return exchange.request().params.empty() ? handler(exchange) : count(handler(exchange));
      };
    };
  }

  /// Blocks until the clients have been quiet for a moment. False if `limit` passed first.
  bool wait(Duration limit) const {
    const MonotonicTime end = system_clock().monotonic() + limit;
    while (running_ > 0 || system_clock().monotonic() < quiet_at_.load()) {
      if (system_clock().monotonic() >= end) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return true;
  }

 private:
  static constexpr Duration kGapMax = std::chrono::seconds(2);  // between the requests of one pull

  net::Task<> count(net::Task<> request) {
    ++running_;
    auto result = co_await std::move(request);
    quiet_at_ = system_clock().monotonic() + kGapMax;
    --running_;
    co_return result;
  }

  std::atomic<int> running_{0};
  std::atomic<MonotonicTime> quiet_at_{MonotonicTime::min()};
};

}  // namespace kraken::agent
