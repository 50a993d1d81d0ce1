#include "tools/run/narrator.h"

#include <condition_variable>
#include <mutex>
#include <utility>

#include "src/base/log.h"
#include "src/node/node.h"
#include "tools/run/service_manager.h"

namespace kraken::tools {
namespace {

void sleep_unless_stopped(Duration time, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

void follow_readiness(const node::Node& node, const std::stop_token& stop) {
  constexpr Duration kLook = std::chrono::milliseconds(100);
  constexpr Duration kLookWhenReady = std::chrono::seconds(1);  // each look wakes the group loop
  constexpr Duration kNarrationDelay = std::chrono::seconds(1);
  bool ready = false;
  std::string refuses;  // pushes, and why, though it is ready
  MonotonicTime tell = system_clock().monotonic() + kNarrationDelay;
  while (!stop.stop_requested()) {
    const std::string waits_for = node.not_ready();
    const MonotonicTime now = system_clock().monotonic();
    if (waits_for.empty()) {
      if (!ready) log::info("node.ready", "label={}", node.label());
      const std::string before = std::exchange(refuses, node.takes_no_pushes());
      if (!refuses.empty() && refuses != before)
        log::warn("node.takes_no_pushes", "label={} why=\"{}\"", node.label(), refuses);
      if (!ready || refuses != before)
        tell_service_manager(refuses.empty() ? "STATUS=ready" : "STATUS=ready, but " + refuses);
      tell = now + kNarrationDelay;
    } else if (now >= tell) {
      tell_waiting(node.label(), waits_for);
      tell = now + kWaitRepeat;
    }
    ready = waits_for.empty();
    sleep_unless_stopped(ready ? kLookWhenReady : kLook, stop);
  }
}

}  // namespace

void tell_waiting(const std::string& label, const std::string& waits_for) {
  log::info("node.waiting", "label={} for=\"{}\"", label, waits_for);
  tell_service_manager("STATUS=waiting: " + waits_for);
}

std::jthread narrate_readiness(const node::Node& node) {
  return std::jthread([&node](const std::stop_token& stop) { follow_readiness(node, stop); });
}

}  // namespace kraken::tools
