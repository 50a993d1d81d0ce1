#pragma once
// Finds faults that Raft does not notice: a closed port on a running node, differing settings and wrong clocks.
// Threads: check() on one loop, the rest from any.

#include <mutex>
#include <nlohmann/json_fwd.hpp>
#include <set>

#include "src/admin/status.h"

namespace kraken::admin {

struct ClosedPorts {
  std::set<std::uint16_t> ports;
  std::string error;
};

/// The body of GET /status/peer, which check() requests from the other nodes.
nlohmann::ordered_json peer_summary(const StatusDeps& deps);

class PeerWatch {
 public:
  net::Task<void> check(const StatusDeps& deps);
  /// By label: the ports that failed two checks in a row.
  std::map<std::string, ClosedPorts> closed_ports() const;
  std::vector<Problem> problems() const;

 private:
  std::map<std::string, ClosedPorts> last_failed_;
  std::optional<MonotonicTime> hashstates_differ_since_;
  mutable std::mutex mutex_;  // guards the rest
  std::map<std::string, ClosedPorts> closed_;
  std::vector<Problem> problems_;
};

}  // namespace kraken::admin
