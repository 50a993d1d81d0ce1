#pragma once
// Raises a cluster of versions 1 to 6 to the version at which this binary serves. Threads: any loop.

#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

/// Raises it if all nodes are connected. REQUIRES: check_raised() has failed.
net::Task<> raise_if_all_connected(const Deps& deps);

}  // namespace kraken::migrations
