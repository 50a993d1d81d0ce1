#pragma once
// How this node becomes a member: by forming a new cluster with the others, or by being added to one.
//
// The founder is the hashstate's first node in rendezvous order. Every other node durably pledges itself to the
// founder's incarnation. With all pledges, the founder stores the first state of group 0 and distributes it, and each
// node derives the same initial replicas from it. Two founders cannot both collect all pledges. A node that has heard
// of a cluster never founds one.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class Formation {
 public:
  Formation(Context& context, Peers& peers, Topology& topology, ReplicaSet& replicas, const LoadedIdentity& loaded)
      : context_(context),
        peers_(peers),
        topology_(topology),
        replicas_(replicas),
        pledge_(loaded.pledge),
        filling_(loaded.filling) {}

  /// Pledges, or founds the cluster, if that has become possible.
  void advance();
  Result<> on_pledge(std::size_t peer, std::string_view payload);
  Result<> on_state(std::string_view payload);
  void heard_of_cluster(const Incarnation& cluster_id, std::uint64_t recovery_epoch);
  bool must_join() const { return must_join_; }

  struct Progress {
    std::size_t wanted = 0, present = 0;  // shards in which this node should vote, and does
  };
  Progress progress() const;
  /// The node joined with an empty directory and has not yet received all of its shards.
  bool filling() const { return filling_; }
  void check_filled();

 private:
  std::size_t founder() const;
  void pledge_to(std::size_t peer);
  void found();
  void join(const SystemState& state);

  Context& context_;
  Peers& peers_;
  Topology& topology_;
  ReplicaSet& replicas_;
  std::optional<Incarnation> pledge_;           // durable
  std::map<std::string, Incarnation> pledges_;  // received by the founder
  std::uint64_t recovery_epoch_ = 0;            // the highest among nodes that may admit this one
  bool pledging_ = false, joining_ = false;     // a write is in flight
  bool must_join_ = false;
  bool filling_;
};

}  // namespace kraken::group
