#include "src/node/health/monitor.h"

#include "src/node/health/node_status.h"

namespace kraken::health {

void add_monitor(net::WorkerScope& scope, const StatusDeps& deps) {
  constexpr Duration kCheckInterval = std::chrono::seconds(5);
  const auto add = [&scope](net::Worker check) {
    check.first = std::chrono::seconds(1);
    check.on_failure.event = "monitor.check_failed";
    scope.add(std::move(check));
  };
  Monitor& monitor = *deps.monitor;
  add({.name = "monitor.peers", .step = [&] { return monitor.peers.check(deps); }, .every = kCheckInterval});
  add({.name = "monitor.syncs", .step = [&] { return monitor.disks.check_syncs(deps); }, .every = kCheckInterval});
  add({.name = "monitor.usage",
       .step = [&] { return monitor.disks.check_usage(deps); },
       .every = 3 * kCheckInterval,
       .rest = 100});
  add({.name = "monitor.tasks",
       .step = [&] { return monitor.tasks.check(deps); },
       .every = kCheckInterval,
       .rest = 50});
  // This gives problems their start times even if nobody asks. It waits for the disks and for Raft.
  add({.name = "monitor.problems",
       .step = net::blocking_step(*deps.pool, [&deps] { measure(deps); }),
       .every = kCheckInterval});
}

}  // namespace kraken::health
