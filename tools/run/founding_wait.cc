#include "tools/run/founding_wait.h"

#include "config/load.h"
#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "src/node/offline/preflight.h"
#include "tools/run/narrator.h"
#include "tools/run/service_manager.h"
#include "tools/run/signals.h"
#include "tools/run/watchers.h"

namespace kraken::tools {

Result<> FoundingWait::obtain(const config::NodeConfig& config, const std::string& label) {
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
  KR_TRY(lock_, offline::obtain_keys(config, label, loops, pause));
  return {};
}

std::optional<Outcome> FoundingWait::run(const config::NodeConfig& config, const std::string& label) {
  if (!config.tls.is_generated) return std::nullopt;
  const auto done = obtain(config, label);
  if (done) return std::nullopt;
  if (done.error().code == Code::kCancelled) {
    log::info("node.stopped", "label={}", label);
    return Outcome();
  }
  if (done.error().code == Code::kInvalidArgument) return bad_configuration(done.error(), "node " + label);
  return failure(done.error(), "node " + label);
}

}  // namespace kraken::tools
