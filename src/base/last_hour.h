#pragma once
// What a mirror has done in the last hour. Threads: one owner.

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken {

struct PullTotals {
  // Agents count their clients' requests, and the bytes that they fetched and served.
  std::uint64_t served = 0, failed = 0;
  std::uint64_t passed_on = 0;  // a runtime was told to use its next registry
  std::uint64_t peer_bytes = 0, node_bytes = 0, served_bytes = 0;
  // Nodes count the bytes from backends, and those for clients that use no agent.
  std::uint64_t upstream_bytes = 0, direct_bytes = 0;

  /// Applies `operation` to each pair of members.
  PullTotals with(const PullTotals& other, auto operation) const {
    return {operation(served, other.served),
            operation(failed, other.failed),
            operation(passed_on, other.passed_on),
            operation(peer_bytes, other.peer_bytes),
            operation(node_bytes, other.node_bytes),
            operation(served_bytes, other.served_bytes),
            operation(upstream_bytes, other.upstream_bytes),
            operation(direct_bytes, other.direct_bytes)};
  }
  PullTotals operator+(const PullTotals& other) const { return with(other, std::plus()); }
  PullTotals operator-(const PullTotals& other) const { return with(other, std::minus()); }
  friend bool operator==(const PullTotals&, const PullTotals&) = default;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(served, failed, passed_on, peer_bytes, node_bytes, upstream_bytes) KR_SPARSE(served_bytes, direct_bytes)
  }
};

class LastHour {
 public:
  using Minutes = std::deque<std::pair<MonotonicTime, PullTotals>>;  // with their starts, the oldest first

  /// REQUIRES: `at` is not before that of an earlier call.
  void add(const PullTotals& more, MonotonicTime at) {
    if (more == PullTotals()) return;
    expire(at);
    if (minutes_.empty() || at - minutes_.back().first >= std::chrono::minutes(1))
      minutes_.emplace_back(at, PullTotals());
    minutes_.back().second = minutes_.back().second + more;
  }

  /// Adds what this process's counters have gained since the last call, and returns the sum of the hour.
  PullTotals sample(const PullTotals& counters, MonotonicTime now) {
    add(counters - std::exchange(counters_, counters), now);
    expire(now);
    PullTotals sum;
    for (const auto& [start, totals] : minutes_) sum = sum + totals;
    return sum;
  }

  const Minutes& minutes() const { return minutes_; }

 private:
  void expire(MonotonicTime now) {
    while (!minutes_.empty() && now - minutes_.front().first >= std::chrono::hours(1)) minutes_.pop_front();
  }

  Minutes minutes_;
  PullTotals counters_;
};

}  // namespace kraken
