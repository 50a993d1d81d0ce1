#pragma once
// What a node remembers for /status and the metrics, and the periodic checks that update it.
// Threads: the checks run on the scope's loop; the rest is for any thread.

#include "src/net/failing_workers.h"
#include "src/node/health/disk_watch.h"
#include "src/node/health/peer_watch.h"
#include "src/node/health/problem_history.h"
#include "src/node/health/task_watch.h"

namespace kraken::health {

struct Monitor {
  PeerWatch peers;
  DiskWatch disks;
  TaskWatch tasks;
  ProblemHistory history;
  net::FailingWorkers workers;
};

/// Adds the workers that update `deps.monitor`. `deps` must last until the scope has stopped.
void add_monitor(net::WorkerScope& scope, const StatusDeps& deps);

}  // namespace kraken::health
