#pragma once
// What a mirror has done in the last hour. Threads: one owner.

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken {

/// Agents count their clients' requests and the bytes that they fetched. Nodes count the bytes from backends.
struct PullTotals {
  std::uint64_t served = 0, failed = 0;
  std::uint64_t passed_on = 0;  // a runtime was told to use its next registry
  std::uint64_t peer_bytes = 0, node_bytes = 0, upstream_bytes = 0;
  void fields(this auto& s, auto each){KR_REQUIRED(served, failed, passed_on, peer_bytes, node_bytes, upstream_bytes)}

  /// Applies `operation` to each pair of members.
  PullTotals with(const PullTotals& other, auto operation) const {
    return {operation(served, other.served),         operation(failed, other.failed),
            operation(passed_on, other.passed_on),   operation(peer_bytes, other.peer_bytes),
            operation(node_bytes, other.node_bytes), operation(upstream_bytes, other.upstream_bytes)};
  }
  PullTotals operator+(const PullTotals& other) const { return with(other, std::plus()); }
};

class LastHour {
 public:
  /// `totals`: since the process started. Call it at least once a minute.
  PullTotals sample(const PullTotals& totals, MonotonicTime now) {
    if (samples_.empty() || now - samples_.back().first >= std::chrono::minutes(1)) samples_.emplace_back(now, totals);
    for (; now - samples_.front().first >= std::chrono::hours(1); samples_.pop_front())
      before_ = samples_.front().second;
    return totals.with(before_, std::minus());
  }

 private:
  std::deque<std::pair<MonotonicTime, PullTotals>> samples_;
  PullTotals before_;
};

}  // namespace kraken
