#pragma once
// Raises a cluster of versions 1 to 5 to the version at which this binary serves. Threads: any loop.

#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

/// Returns once the cluster is at that version or above, whichever node has raised it. Fails only when cancelled.
net::Task<> raise_cluster(const Deps& deps);

}  // namespace kraken::migrations
