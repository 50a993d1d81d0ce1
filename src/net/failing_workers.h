#pragma once
// Decides which workers of a process are worth a problem in `kraken status`. An outage makes many workers fail, and
// they must neither bury its cause nor outlast it. Threads: any.

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/net/workers.h"

namespace kraken::net {

enum class Outage : bool { kNone, kReported };

class FailingWorkers {
 public:
  /// Names the workers that keep failing, with their errors, or returns "". Call it periodically. An error that an
  /// outage explains counts only once the worker has failed twice since the last reported outage.
  std::string describe(const std::vector<WorkerStatus>& workers, Outage outage);

 private:
  bool is_explained(const WorkerStatus& worker) const;

  std::mutex mutex_;  // guards the rest
  MonotonicTime outage_seen_{};
  std::map<std::string, std::uint32_t> failures_in_outage_;  // by worker, at `outage_seen_`
};

}  // namespace kraken::net
