#pragma once
// How this agent is, in the words that /readiness, `kraken status` and the metrics give. Threads: any loop.

#include <atomic>
#include <mutex>
#include <string>

#include "config/config.h"
#include "src/base/clock.h"
#include "src/base/vitals.h"
#include "src/net/failing_workers.h"
#include "src/net/task.h"

namespace kraken::net {
class Certificates;
}
namespace kraken::p2p {
class Scheduler;
}

namespace kraken::agent {

class Cluster;
class Storage;
class TagLookup;

class Condition {
 public:
  /// The references outlive it.
  Condition(const config::AgentConfig& config, Cluster& cluster, p2p::Scheduler& scheduler, const TagLookup& tags,
            const Storage& storage, const net::Certificates& certificates, const net::Workers& workers);

  struct Findings {
    std::string not_ready;  // what is missing, a line each; empty: the agent is ready
    std::string lacks;      // of one that is ready: what it cannot do all the same; empty: nothing
    std::string failing_workers;
    /// The first of these, because it is the likeliest cause of the others.
    const std::string& problem() const {
      if (!not_ready.empty()) return not_ready;
      return lacks.empty() ? failing_workers : lacks;
    }
  };
  /// Asks the cluster unless it is known to be ready, which takes 13 s at most. Sets the gauges.
  net::Task<Findings> look(bool is_cluster_ready = false);
  /// `error` is null if a node has accepted it.
  void note_heartbeat(const Error* error);
  /// Whether the nodes require TLS between peers, and this agent cannot use it. Returns whether that is news.
  bool note_left_out(bool is_left_out) { return is_left_out_.exchange(is_left_out) != is_left_out; }
  /// The gauges of what takes no time to find out.
  void measure() const { vitals::measure(disk()); }

 private:
  vitals::Disk disk() const;
  /// The worst of what the agent cannot do although it may be ready, or "".
  std::string limitation(const vitals::Disk& cache) const;

  const config::AgentConfig& config_;
  Cluster& cluster_;
  p2p::Scheduler& scheduler_;
  const TagLookup& tags_;
  const Storage& storage_;
  const net::Certificates& certificates_;
  const net::Workers& workers_;
  net::FailingWorkers failing_workers_;
  std::atomic<bool> is_left_out_{false};
  std::mutex mutex_;
  Result<> accepted_;  // whether the nodes accept this agent; guarded by mutex_
};

}  // namespace kraken::agent
