#pragma once
// Keeps a scan over all rows to a small share of the time, whatever the machine and its load.

#include "src/net/deadline.h"

namespace kraken::tasks {

class ScanPace {
 public:
  /// Between two pages: rests four times as long as the last one took.
  net::Task<> rest() {
    KR_CO_CHECK(co_await net::sleep_for(4 * (system_clock().monotonic() - resumed_)));
    resumed_ = system_clock().monotonic();
    co_return Result<>();
  }

 private:
  MonotonicTime resumed_ = system_clock().monotonic();
};

}  // namespace kraken::tasks
