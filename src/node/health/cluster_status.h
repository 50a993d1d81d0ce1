#pragma once
// What a cluster's nodes said of themselves, put together: the parts of /status that are about all of them. Threads:
// pure.

#include "src/api/messages/status.h"

namespace kraken::health {

/// Without what the asked node alone knows: `asked`, `backup` and `rollout`.
ClusterStatus cluster_status(std::vector<NodeStatus> nodes, std::size_t nodes_in_ring, std::size_t max_replica,
                             WallTime now);

}  // namespace kraken::health
