#pragma once
// Background threads of the daemons. Each ends when its handle is destroyed.

#include <string>
#include <thread>

#include "src/net/loop.h"

namespace kraken::tools {

/// Feeds systemd's watchdog, if it is enabled, for as long as every loop runs its work. `loops` outlives the thread.
std::jthread feed_watchdog(net::Loops& loops);

/// Sends this process SIGHUP whenever the file's content changes.
std::jthread reload_on_change(const std::string& path);

}  // namespace kraken::tools
