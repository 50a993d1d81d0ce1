#include "tools/run/founding_wait.h"

#include "config/load.h"
#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "src/node/access/founding/founding.h"
#include "src/node/placement.h"
#include "tools/command.h"
#include "tools/run/narrator.h"
#include "tools/run/service_manager.h"
#include "tools/run/signals.h"
#include "tools/run/watchers.h"

namespace kraken::tools {

Result<> FoundingWait::obtain(const config::NodeConfig& config, const std::string& label) {
  KR_TRY(lock_, access::TlsDirectory(config).lock());
  KR_TRY(const auto members, config::members(config));
  net::Loops& loops = loops_.emplace(std::size_t{1}, "founding");
  std::uint32_t rounds = 0;
  std::string told;
  MonotonicTime tell_again{};
  const auto pause = [&](const std::string& waits_for) {
    if (++rounds == 1) {
      tell_service_manager("READY=1");  // whoever starts the nodes one after the other must not wait for this one
      watchdog_ = feed_watchdog(loops);
    }
    if (const MonotonicTime now = system_clock().monotonic(); waits_for != told || now >= tell_again) {
      tell_waiting(label, printable(waits_for));  // it quotes hosts that are not authenticated
      told = waits_for;
      tell_again = now + kWaitRepeat;
    }
    return !stops_within(Backoff{std::chrono::milliseconds(100), std::chrono::seconds(1)}.after(rounds));
  };
  return access::obtain_cluster_keys(config, label, node::address_options(config, members), loops, pause);
}

std::optional<int> FoundingWait::run(const config::NodeConfig& config, const std::string& label) {
  if (!config.tls.is_generated) return std::nullopt;
  const auto done = obtain(config, label);
  if (done) return std::nullopt;
  if (done.error().code == Code::kCancelled) {
    log::info("node.stopped", "label={}", label);
    return int{kExitOk};
  }
  const int code = report(done.error(), "node " + label);
  return done.error().code == Code::kInvalidArgument ? int{kExitConfig} : code;
}

}  // namespace kraken::tools
