#pragma once
// Finds out whether the process is short of CPU, and how much work it should then admit (seats.h).
//
// The kernel stops a process that has used up its CPU quota until the next period, and with it every step of every
// request. So work that can wait is paced: it rests once it has used its share of a period. Threads: one owner.

#include <cstddef>
#include <functional>

#include "src/base/clock.h"
#include "src/base/cores.h"

namespace kraken::http {

class CpuBudget {
 public:
  /// What has been going on since the last update.
  struct Demand {
    double paced_part = 1;  // of the CPU time that was used
    bool has_waiters = false;
    bool is_contested = false;  // by several users
  };

  /// `used` returns the CPU time of the process.
  CpuBudget(std::function<Duration()> used, CpuLimit limit, MonotonicTime now);

  void set_limit(CpuLimit limit) { limit_ = limit; }
  void update(MonotonicTime now, const Demand& demand);

  /// Until then, `update` does not change `is_short`.
  MonotonicTime window_end() const;
  bool is_short() const { return is_short_; }
  bool has_quota() const { return limit_.is_quota; }
  bool must_rest() const { return credit_seconds_ < 0; }
  /// The number doubles with each window in which requests wait although the CPU has time for them.
  std::size_t seats(double per_core) const;

 private:
  void charge(MonotonicTime now, Duration used, const Demand& demand);
  void end_window(MonotonicTime now, Duration used, const Demand& demand);

  struct Sample {
    MonotonicTime at;
    Duration used;
  };

  const std::function<Duration()> used_;
  CpuLimit limit_;
  Sample last_;
  Sample window_start_;
  bool is_short_ = false;
  bool has_rested_ = false;  // in this window, while requests waited
  std::size_t seat_factor_ = 1;
  double credit_seconds_ = 0;
  MonotonicTime had_credit_at_{};
  MonotonicTime short_until_ = MonotonicTime::min();
  MonotonicTime busy_until_ = MonotonicTime::min();
};

}  // namespace kraken::http
