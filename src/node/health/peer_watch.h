#pragma once
// Finds faults that Raft does not notice: a closed port on a running node or agent, differing settings and wrong
// clocks. Threads: check() on one loop, the rest from any.

#include <mutex>
#include <set>

#include "src/node/health/status.h"

namespace kraken::health {

/// The body of GET /status/peer?agents=ADDRESS,..., which check() requests from the other nodes.
admin::PeerSummary peer_summary(const StatusDeps& deps, const std::string& agents);

class PeerWatch {
 public:
  net::Task<void> check(const StatusDeps& deps);
  /// The ports that failed two checks in a row.
  std::vector<ClosedPorts> closed_ports() const;
  std::vector<Problem> problems() const;

 private:
  std::map<std::string, ClosedPorts> last_failed_;
  std::optional<MonotonicTime> hashstates_differ_since_;
  mutable std::mutex mutex_;  // guards the rest
  std::vector<ClosedPorts> closed_;
  std::vector<Problem> problems_;
};

}  // namespace kraken::health
