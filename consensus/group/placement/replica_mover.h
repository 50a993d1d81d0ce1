#pragma once
// Moves the shards that this node leads to where the ring wants them, one step of reconcile.h at a time, and tells
// group 0 when each has arrived.

#include <cstdint>
#include <map>
#include <vector>

#include "consensus/group/placement/reconcile.h"
#include "consensus/group/requests/shard_client.h"

namespace kraken::group {

class ReplicaMover {
 public:
  ReplicaMover(Context& context, const Topology& topology, const Connectivity& connectivity, ReplicaSet& replicas,
               ShardClient& client)
      : context_(context),
        topology_(topology),
        connectivity_(connectivity),
        replicas_(replicas),
        client_(client),
        shards_(context.groups()),
        records_epochs_(context.groups()) {}

  /// Takes the next step of each move. True while any is under way.
  bool advance();
  /// See Node::report_satisfied.
  void report_satisfied(ShardId shard, std::uint64_t epoch);
  /// The last decision; its phase is empty if the shard is not moving.
  const MoveAction& move_of(ShardId shard) const { return shards_[shard.value()].move; }
  /// The replica no longer leads.
  void forget(ShardId shard) { shards_[shard.value()] = {}; }

 private:
  /// What a decision depends on. Group 0's target changes when the ring settles.
  struct Inputs {
    std::uint64_t epoch = 0;
    bool settled = false;
    raft::Index conf_index{};
    bool operator==(const Inputs&) const = default;
  };
  struct Shard {
    MoveMemory memory;
    MoveAction move;
    Inputs in_place;  // with these, nothing was left to do
    MonotonicTime next_report{};
  };
  using Inbound = std::map<std::uint32_t, unsigned>;  // replicas being copied, by member

  static constexpr unsigned kInboundMin = 2;

  Inputs inputs_of(const Replica& replica) const;
  ShardView view_of(const Replica& replica) const;
  void move(Replica& replica, Inbound& inbound);
  void report_arrival(ShardId shard);

  Context& context_;
  const Topology& topology_;
  const Connectivity& connectivity_;
  ReplicaSet& replicas_;
  ShardClient& client_;
  std::vector<Shard> shards_;
  std::vector<std::uint64_t> records_epochs_;  // by shard, from report_satisfied()
  /// How many replicas one node may be receiving. Shards have similar sizes, so it grows while copies end quickly.
  unsigned width_ = kInboundMin;
};

}  // namespace kraken::group
