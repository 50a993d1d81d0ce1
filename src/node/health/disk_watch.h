#pragma once
// How fast this node's Raft log syncs, and how much its stores hold.
// Threads: each check on one loop, the rest from any.

#include <mutex>

#include "src/base/metric_values.h"
#include "src/node/health/status.h"

namespace kraken::health {

/// All syncs of the Raft log since the process started.
metrics::Distribution log_syncs();

class DiskWatch {
 public:
  net::Task<void> check_syncs(const StatusDeps& deps);
  /// Lists the stores' files.
  net::Task<void> check_usage(const StatusDeps& deps);

  /// The mean duration of recent syncs, if they are persistently slow.
  std::optional<double> slow_sync_seconds() const;
  /// None until the store was first listed.
  std::optional<std::uint64_t> used_bytes(const std::string& store) const;

 private:
  metrics::Distribution syncs_;  // at the last check
  int slow_checks_ = 0;          // in a row
  mutable std::mutex mutex_;     // guards the rest
  std::optional<double> slow_sync_seconds_;
  std::map<std::string, std::uint64_t> used_bytes_;
};

}  // namespace kraken::health
