#pragma once
// Counts the due tasks of the shards that this node leads: the oldest thousand of each shard.
// Threads: check() on one loop, backlogs() from any.

#include <mutex>

#include "src/node/health/status.h"

namespace kraken::health {

struct TaskBacklog {
  std::uint64_t waiting = 0;
  Duration oldest{};
};

struct TaskBacklogs {
  std::map<std::string, TaskBacklog> by_kind;  // a kind stays once it was seen, so that its metric returns to zero
  std::map<std::string, TaskBacklog> by_backend;
};

class TaskWatch {
 public:
  TaskWatch();
  net::Task<void> check(const StatusDeps& deps);
  TaskBacklogs backlogs() const;

 private:
  /// A shard's time stands still between writes, but its tasks keep aging.
  struct ShardClock {
    Duration time = Duration::min();
    MonotonicTime first_seen{};
  };
  std::map<unsigned, ShardClock> clocks_;
  mutable std::mutex mutex_;  // guards backlogs_
  TaskBacklogs backlogs_;
};

}  // namespace kraken::health
