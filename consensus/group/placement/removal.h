#pragma once
// What a replica knows of another one that is not in its configuration.

#include <algorithm>

#include "consensus/group/system_state.h"
#include "consensus/raft/core.h"
#include "consensus/raft/quorum.h"

namespace kraken::group {

/// Whether a committed configuration here is without the replica for good. An id is given once, by the configuration whose next_replica
/// passes it, so one that was given and is missing never comes back (docs/design/consensus.md "Destroying").
inline bool is_removed(const raft::Core& core, raft::ReplicaId replica) {
  const auto view = core.view();
  const raft::ConfState& conf = core.conf();
  return view.conf_index <= view.commit && raft::sequence_of(replica) < conf.next_replica && !raft::contains(raft::members(conf), replica);
}

/// Of the system group, as a node knows it: whether all its votes are of nodes in the ring. Before that no shard may be said to be
/// satisfied: with the last one the ring is, and then those that left are not listened to any more, and whoever replaces disks one by one
/// takes the next, while the system group still counts on the vote of the one before. `applied`: the revision of the state that the
/// node's own replica has. A configuration from before a ring may be without the votes of some because they were still to come.
inline bool votes_are_of_the_ring(const SystemState& state, std::uint64_t applied, const raft::ConfState& conf, bool committed) {
  if (std::ranges::all_of(state.nodes, &RingNode::active)) return true;
  return applied >= state.revision && committed && !conf.voters.empty() && !conf.joint() && std::ranges::all_of(conf.voters, [&](raft::ReplicaId id) {
    const RingNode* row = state.member(raft::member_of(id));
    return row != nullptr && row->active();
  });
}

}  // namespace kraken::group
