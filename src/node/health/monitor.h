#pragma once
// A node's periodic checks, whose results /status and the metrics report. Threads: the checks run on the scope's loop.

#include "src/node/health/disk_watch.h"
#include "src/node/health/peer_watch.h"
#include "src/node/health/problem_history.h"
#include "src/node/health/task_watch.h"

namespace kraken::net {
class Scope;
}

namespace kraken::admin {

struct Monitor {
  PeerWatch peers;
  DiskWatch disks;
  TaskWatch tasks;
  ProblemHistory history;
};

/// Updates `deps.monitor` until the scope stops. `deps` must last that long.
void start_monitor(net::Scope& scope, const StatusDeps& deps);

}  // namespace kraken::admin
