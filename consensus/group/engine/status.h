#pragma once
// Describes the engine's state for operators and readiness probes. node.h documents the results.

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/group/membership/ring_changes.h"
#include "consensus/group/placement/replica_mover.h"

namespace kraken::group {

class StatusReporter {
 public:
  StatusReporter(const Context& context, const Peers& peers, const Topology& topology, const Connectivity& connectivity,
                 const ReplicaSet& replicas, const ShardClient& client, const Formation& formation,
                 const RingChanges& ring_changes, const ReplicaMover& mover)
      : context_(context),
        peers_(peers),
        topology_(topology),
        connectivity_(connectivity),
        replicas_(replicas),
        client_(client),
        formation_(formation),
        ring_changes_(ring_changes),
        mover_(mover) {}

  ShardStatus shard(ShardId shard) const;
  std::vector<PeerStatus> peers() const;
  MembershipStatus membership() const;
  std::string not_ready();

 private:
  std::string join_labels(const std::vector<std::uint32_t>& members) const;
  std::vector<std::string> missing_voters(const Replica& replica) const;
  bool reachable(std::uint32_t member) const;
  std::string refusal() const;
  std::string standing() const;
  std::string not_ready(const Replica& replica) const;
  bool has_arrived(ShardId shard) const;

  const Context& context_;
  const Peers& peers_;
  const Topology& topology_;
  const Connectivity& connectivity_;
  const ReplicaSet& replicas_;
  const ShardClient& client_;
  const Formation& formation_;
  const RingChanges& ring_changes_;
  const ReplicaMover& mover_;
  bool was_ready_ = false;  // from then on, unapplied entries do not count against readiness
};

}  // namespace kraken::group
