#pragma once
// Waits until all nodes enforce a change of settings. Threads: any loop.

#include <string>

#include "src/node/health/status.h"

namespace kraken::admin {

/// Returns the nodes that, after a few seconds, do not enforce what the cluster has below `prefix`. It starts with
/// metadata::kRightsPrefix or kPolicyPrefix.
net::Task<Strings> wait_until_applied(const StatusDeps& cluster, std::string prefix);

}  // namespace kraken::admin
