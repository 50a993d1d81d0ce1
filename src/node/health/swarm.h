#pragma once
// What the agents fetch and give, for the page that draws it (docs/design/swarm.md).
// A node asks 64 of its agents at most, and only while somebody looks. Threads: any loop.

#include <memory>

#include "http/exchange.h"
#include "src/node/health/status.h"

namespace kraken::health {

/// Each host is an agent's response to GET /x/swarm.
net::Task<admin::SwarmLook> look_everywhere(const StatusDeps& deps);
/// Only the agents that report to this node.
net::Task<admin::SwarmLook> look_here(const StatusDeps& deps);

}  // namespace kraken::health
