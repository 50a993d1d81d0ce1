#pragma once
// The changes to the ring and the cluster version that an operator makes by hand. Threads: as status.h.

#include "src/node/health/status.h"

namespace kraken::admin {

/// `cluster` outlives the server.
void add_ring_routes(http::Router& router, const health::StatusDeps& cluster);

}  // namespace kraken::admin
