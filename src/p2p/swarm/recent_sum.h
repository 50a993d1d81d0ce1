#pragma once
// RecentSum: a sum that decays exponentially. At a steady rate it equals what is added during one `period`.

#include <cmath>

#include "src/base/clock.h"

namespace kraken::p2p::swarm {

class RecentSum {
 public:
  double at(MonotonicTime now, Duration period) const {
    if (period <= Duration::zero()) return 0;
    return sum_ * std::exp(std::chrono::duration<double>(added_at_ - now) / period);
  }
  void add(MonotonicTime now, Duration period, double amount) {
    sum_ = at(now, period) + amount;
    added_at_ = now;
  }

 private:
  double sum_ = 0;
  MonotonicTime added_at_{};
};

}  // namespace kraken::p2p::swarm
