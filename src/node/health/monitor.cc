#include "src/node/health/monitor.h"

#include "src/base/log.h"
#include "src/net/file_pool.h"
#include "src/net/scope.h"
#include "src/node/health/node_status.h"

namespace kraken::admin {
namespace {

constexpr Duration kCheckInterval = std::chrono::seconds(5);

/// Rests at least `rest_factor` times as long as the check took, which bounds the cost of those that grow with the
/// data.
net::Task<void> repeat_check(std::function<net::Task<void>()> check, Duration interval, int rest_factor) {
  for (Duration rest = std::chrono::seconds(1);;) {
    KR_CO_CHECK(co_await net::sleep_for(rest));
    const MonotonicTime start = system_clock().monotonic();
    const auto checked = co_await check();
    if (!checked) log::debug("monitor.check_failed", "error=\"{}\"", checked.error().detail);
    rest = std::max(interval, (system_clock().monotonic() - start) * rest_factor);
  }
}

/// Gives problems their start times even if nobody asks. Off the loop, because it waits for the disks and for Raft.
net::Task<void> check_problems(const StatusDeps& deps) {
  return deps.pool->run([&deps]() -> Result<> {
    measure(deps);
    return {};
  });
}

}  // namespace

void start_monitor(net::Scope& scope, const StatusDeps& deps) {
  Monitor& monitor = *deps.monitor;
  scope.spawn("monitor.peers", repeat_check([&] { return monitor.peers.check(deps); }, kCheckInterval, 0));
  scope.spawn("monitor.syncs", repeat_check([&] { return monitor.disks.check_syncs(deps); }, kCheckInterval, 0));
  scope.spawn("monitor.usage", repeat_check([&] { return monitor.disks.check_usage(deps); }, 3 * kCheckInterval, 100));
  scope.spawn("monitor.tasks", repeat_check([&] { return monitor.tasks.check(deps); }, kCheckInterval, 50));
  scope.spawn("monitor.problems", repeat_check([&] { return check_problems(deps); }, kCheckInterval, 0));
}

}  // namespace kraken::admin
