#include "tools/run/watchers.h"

#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <mutex>

#include "config/values.h"
#include "src/base/file.h"
#include "tools/run/service_manager.h"

namespace kraken::tools {
namespace {

std::jthread repeat_every(Duration interval, std::function<void()> work) {
  return std::jthread([interval, work = std::move(work)](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any wake;
    while (!wake.wait_for(lock, stop, interval, [&] { return stop.stop_requested(); })) work();
  });
}

}  // namespace

std::jthread feed_watchdog(net::Loops& loops) {
  const char* const variable = std::getenv("WATCHDOG_USEC");
  const auto timeout_us =
      static_cast<std::int64_t>(config::parse_integer(variable == nullptr ? "" : variable).value_or(0));
  if (timeout_us <= 0) return {};
  auto pending = std::make_shared<std::atomic<std::size_t>>(0);
  return repeat_every(std::chrono::microseconds(timeout_us / 6), [&loops, pending] {
    if (*pending > 0) return;
    tell_service_manager("WATCHDOG=1");
    *pending = loops.size();
    for (std::size_t i = 0; i < loops.size(); ++i) loops.at(i).post([pending] { --*pending; });
  });
}

std::jthread reload_on_change(const std::string& path) {
  const auto content = [path] { return file::read_all(path, 16 << 20).value_or(""); };
  return repeat_every(std::chrono::seconds(2), [content, seen = content()]() mutable {
    const std::string before = std::exchange(seen, content());
    if (before != seen) ::kill(::getpid(), SIGHUP);
  });
}

}  // namespace kraken::tools
