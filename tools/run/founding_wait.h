#pragma once
// The start of a node with generated certificates, until it has the cluster's CA (src/node/access/founding/founding.h).
// Threads: main, with the stop signals blocked.

#include <optional>
#include <string>
#include <thread>

#include "config/config.h"
#include "src/base/file.h"
#include "src/net/loop.h"
#include "tools/outcome.h"

namespace kraken::tools {

/// Outlives the node, for which it holds the lock of tls.dir.
class FoundingWait {
 public:
  /// Returns nothing if the node can open, and the command's outcome after an error or a stop signal.
  std::optional<Outcome> run(const config::NodeConfig& config, const std::string& label);
  /// A node that waits counts as started, so systemd's watchdog is fed from then on, until this call.
  void release_watchdog() { watchdog_ = {}; }

 private:
  Result<> obtain(const config::NodeConfig& config, const std::string& label);

  UniqueFd lock_;
  std::optional<net::Loops> loops_;
  std::jthread watchdog_;
};

}  // namespace kraken::tools
