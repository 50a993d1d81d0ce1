#include "src/node/health/monitor.h"

#include "src/base/metric_values.h"
#include "src/node/health/node_status.h"

namespace kraken::admin {

PullTotals Monitor::last_hour() {
  const std::scoped_lock lock(last_hour_mutex_);
  const auto refreshed = static_cast<std::uint64_t>(metrics::sum_of("kraken_blobs_refreshed_bytes_total"));
  return last_hour_.sample({.upstream_bytes = refreshed}, system_clock().monotonic());
}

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

}  // namespace kraken::admin
