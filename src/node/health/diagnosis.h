#pragma once
// The routes behind `kraken events` and `health`. Each asks all nodes, or this one with ?scope=node.
// Threads: handlers run on any loop. `deps` outlives the server.

#include "src/node/health/status.h"

namespace kraken::health {

void add_diagnosis_routes(http::Router& router, const StatusDeps& deps);

}  // namespace kraken::health
