#pragma once
// Tells the log and the service manager what a node waits for.

#include <string>
#include <thread>

#include "src/base/clock.h"

namespace kraken::node {
class Node;
}

namespace kraken::tools {

/// How often a wait that goes on is told again.
inline constexpr Duration kWaitRepeat = std::chrono::seconds(10);

void tell_waiting(const std::string& label, const std::string& waits_for);

/// Says whom the node waits for, after a second, and when it is ready. `node` outlives the thread.
std::jthread narrate_readiness(const node::Node& node);

}  // namespace kraken::tools
