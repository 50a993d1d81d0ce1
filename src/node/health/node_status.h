#pragma once
// What a node says of itself: one element of "nodes" in /status, and the same as metrics. Threads: any.

#include "src/api/messages/status.h"

namespace kraken::health {

struct StatusDeps;

/// With "shards" as this node sees them.
NodeStatus node_status(const StatusDeps& deps);
RingStatus ring_status(const StatusDeps& deps);

/// Sets the gauges that say how this node is. Called before each scrape.
void measure(const StatusDeps& deps);

}  // namespace kraken::health
