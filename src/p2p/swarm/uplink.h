#pragma once
// Uplink: whether this host's link has enough to send. Pieces that share a link all finish late, and a piece can be
// forwarded only once it is whole. So uploads start only as fast as the link drains them. Pure. Threads: one owner.

#include <algorithm>

#include "src/p2p/swarm/options.h"
#include "src/p2p/swarm/recent_sum.h"

namespace kraken::p2p::swarm {

class Uplink {
 public:
  /// `backlog`: bytes that wait for the link, and not for their receivers.
  void observe(MonotonicTime now, std::uint64_t backlog) {
    backlog_ = static_cast<double>(backlog);
    if (backlog == 0) {
      per_byte_ = {};
    } else if (backlog_ < backlog_at_start_) {
      per_byte_ = (now - started_at_) / (backlog_at_start_ - backlog_);
    }
  }
  void upload_started(MonotonicTime now, std::uint32_t bytes) {
    backlog_at_start_ = backlog_ += bytes;
    started_at_ = now;
    started_.add(now, kRatePeriod, bytes);
  }
  bool is_full(MonotonicTime now) const { return backlog_ >= enough(now); }
  /// When a full link should be observed again.
  MonotonicTime next_check(MonotonicTime now) const {
    const auto draining = std::chrono::duration_cast<Duration>(per_byte_ * (backlog_ - 0.75 * enough(now)));
    return now + std::clamp<Duration>(draining, 2ms, kRatePeriod);
  }

 private:
  static constexpr Duration kRatePeriod = 20ms;
  static constexpr double kBacklogMin = 48 * 1024;

  /// About 10 ms of traffic. While the link keeps running dry, it doubles with every check.
  double enough(MonotonicTime now) const { return std::max(kBacklogMin, started_.at(now, kRatePeriod) / 2); }

  double backlog_ = 0;
  double backlog_at_start_ = 0;
  MonotonicTime started_at_{};
  std::chrono::duration<double> per_byte_{};
  RecentSum started_;
};

}  // namespace kraken::p2p::swarm
