#pragma once
// The changes to the ring and the cluster version that an operator makes by hand. Threads: as status.h.

#include "src/admin/health/status.h"

namespace kraken::admin {

/// `cluster` outlives the server. `finish_ends_plaintext`: peers will require TLS once the rollout is finished.
void add_ring_routes(http::Router& router, const StatusDeps& cluster, bool finish_ends_plaintext);

}  // namespace kraken::admin
