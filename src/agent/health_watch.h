#pragma once
// Collects what this agent reports about its clients' requests and its peers. Threads: any.

#include "http/client_outcomes.h"
#include "src/core/agent_health.h"
#include "src/net/task.h"

namespace kraken::agent {

/// Since this process started.
PullTotals pull_totals();

class HealthWatch {
 public:
  /// How often an agent in trouble probes its peers and reports.
  static constexpr Duration kTroubleInterval = std::chrono::seconds(5);

  http::ClientOutcomes& clients() { return clients_; }
  /// The result of opening a blob with another agent.
  void dialled(const std::string& address, std::uint16_t port, const Result<>& result);
  /// Retries unreachable peers, so that their problem ends without another pull.
  net::Task<void> probe_peers();

  AgentHealth report() const;
  /// Whether the earlier report is out of date in a way that matters.
  bool has_news_since(const AgentHealth& sent) const;

 private:
  struct Failure {
    MonotonicTime first{}, last{};
    std::string error{};
  };
  using Unreachable = std::map<std::pair<std::string, std::uint16_t>, Failure>;
  Unreachable unreachable() const;

  const MonotonicTime started_ = system_clock().monotonic();
  http::ClientOutcomes clients_;
  OutcomeWindow handshakes_;
  mutable std::mutex mutex_;  // guards the rest
  Unreachable unreachable_;
  std::optional<MonotonicTime> reached_at_;
  mutable LastHour last_hour_;
  mutable std::uint64_t served_ = 0;  // at the last report
  mutable std::optional<MonotonicTime> served_at_;
};

}  // namespace kraken::agent
