#pragma once
// What a cluster survives now, and when the next node may go, out of what its nodes said of themselves. Threads: pure.

#include "src/api/messages/status.h"

namespace kraken::health {

/// From the nodes, shards and repair of `status`. `max_replica`: on how many disks each blob is.
NextNode next_node(const ClusterStatus& status, std::size_t max_replica);

/// In a hashstate, but not in the ring that the others have: it waits to be taken in, and what it waits for may be
/// their restart.
bool is_guest(const NodeStatus& node, const std::vector<NodeStatus>& nodes);

/// The voters, unreachable or on an empty disk, without which some shard has no majority.
std::set<std::string> missing_for_quorum(const ClusterStatus& status);

/// The first line of `kraken status`, from the rest of /status.
ClusterHealth health_of(const ClusterStatus& status);

/// What a cluster of so many nodes survives while all of them are ready.
std::string promise(std::size_t nodes, std::size_t max_replica);
/// What it survives now; `next` as above.
std::string promise(std::size_t nodes, std::size_t max_replica, const NextNode& next);

}  // namespace kraken::health
