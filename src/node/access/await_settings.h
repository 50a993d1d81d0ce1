#pragma once
// Waits until all nodes enforce a change of settings. Threads: any loop. The references outlive the task.

#include <string>
#include <vector>

#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/nodes.h"

namespace kraken::access {

/// Returns the nodes that, after a few seconds, do not enforce what the cluster has below `prefix`. It starts with
/// metadata::kRightsPrefix or kPolicyPrefix.
net::Task<std::vector<std::string>> wait_until_applied(const peers::Nodes& nodes, metadata::Client& client,
                                                       const metadata::SettingsFollower& followed, std::string prefix);

}  // namespace kraken::access
