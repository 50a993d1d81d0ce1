#pragma once
// Transfers leadership away from cut links, and back to the voter that the ring prefers so that it stays spread after
// failures.

#include <string>
#include <vector>

#include "consensus/group/placement/replica_mover.h"

namespace kraken::group {

class LeaderBalancer {
 public:
  LeaderBalancer(Context& context, const Peers& peers, const Topology& topology, const Links& links,
                 ReplicaSet& replicas, const ReplicaMover& mover)
      : context_(context),
        peers_(peers),
        topology_(topology),
        links_(links),
        replicas_(replicas),
        mover_(mover),
        next_return_(context.groups()) {}

  void avoid_cut_links();
  /// While an adoption is pending, group 0 keeps its leader, which may have been chosen for it.
  void return_to_preferred(bool adoption_pending);

 private:
  bool may_transfer(const Replica& replica) const;
  const PeerInfo* successor(const Replica& replica, const raft::Core::Peer& follower) const;
  std::vector<std::string> labels_to_reach(const Replica& replica) const;

  Context& context_;
  const Peers& peers_;
  const Topology& topology_;
  const Links& links_;
  ReplicaSet& replicas_;
  const ReplicaMover& mover_;
  std::vector<MonotonicTime> next_return_;  // by shard
};

}  // namespace kraken::group
