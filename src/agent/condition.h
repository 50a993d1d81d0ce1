#pragma once
// How this agent is, in the words that /readiness, `kraken status` and the metrics give. Threads: any loop.

#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "src/base/clock.h"
#include "src/base/disk_amount.h"
#include "src/base/vitals.h"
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
  /// What is given outlives this. `cache`: where, and how much of that disk is to stay free.
  Condition(Cluster& cluster, p2p::Scheduler& scheduler, const TagLookup& tags, const Storage& storage,
            std::string cache, DiskAmount reserve, Duration probe_timeout);

  /// Before the first look.
  void set_certificates(std::shared_ptr<const net::Certificates> certificates) {
    certificates_ = std::move(certificates);
  }

  struct Seen {
    std::string not_ready;  // what is missing, a line each; empty: the agent is ready
    std::string lacks;      // of one that is ready: what it cannot do all the same; empty: nothing
    const std::string& problem() const { return not_ready.empty() ? lacks : not_ready; }
  };
  /// Asks the cluster unless it is known to be ready, which takes 13 s at most. Sets the gauges.
  net::Task<Seen> look(bool is_cluster_ready = false);
  /// `error` is null if a node has accepted it.
  void note_heartbeat(const Error* error);
  /// Whether the nodes require TLS between peers, and this agent cannot use it. Returns whether that is news.
  bool note_left_out(bool is_left_out) { return is_left_out_.exchange(is_left_out) != is_left_out; }
  /// The gauges of what takes no time to find out.
  void measure() const { vitals::measure(disk()); }

 private:
  vitals::Disk disk() const;

  Cluster& cluster_;
  p2p::Scheduler& scheduler_;
  const TagLookup& tags_;
  const Storage& storage_;
  const std::string cache_;
  const DiskAmount reserve_;
  const Duration probe_timeout_;
  std::shared_ptr<const net::Certificates> certificates_;
  std::atomic<bool> is_left_out_{false};
  std::mutex mutex_;
  Result<> accepted_;  // whether the nodes accept this agent; guarded by mutex_
};

}  // namespace kraken::agent
