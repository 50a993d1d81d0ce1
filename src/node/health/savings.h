#pragma once
// Where the last hour's bytes came from, and what that spared the upstreams. Threads: pure.

#include "src/api/messages/status.h"

namespace kraken::health {

/// REQUIRES: `last_hour` and `backends` are added up.
Savings savings_of(const ClusterStatus& status);

}  // namespace kraken::health
