#pragma once
// Destroys replicas that a committed configuration has removed. The leader notifies them, and one that missed the
// notice asks its peers. A timeout alone never destroys a replica.

#include <map>
#include <vector>

#include "consensus/group/peers/router.h"
#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class ReplicaReaper {
 public:
  ReplicaReaper(Context& context, const Peers& peers, const Topology& topology, Router& router, ReplicaSet& replicas)
      : context_(context),
        peers_(peers),
        topology_(topology),
        router_(router),
        replicas_(replicas),
        shards_(context.groups()) {}

  void check();
  /// Notifies a candidate that has missed its removal.
  void on_vote_request(const raft::Hdr& header);
  void serve_destroy(const Origin& origin, const Request& request);
  void serve_am_i_gone(const Origin& origin, const Request& request);
  void on_destroying(const Replica& replica) { shards_[replica.shard.value()] = {}; }

 private:
  struct Shard {
    std::vector<raft::ReplicaId> members;              // of the last committed configuration seen as leader
    std::map<raft::ReplicaId, MonotonicTime> removed;  // when to notify each next
    MonotonicTime next_inquiry{};
  };
  void find_removed(const Replica& replica);
  void notify_removed(ShardId shard);
  bool orphaned(const Replica& replica) const;
  void inquire(const Replica& replica);

  Context& context_;
  const Peers& peers_;
  const Topology& topology_;
  Router& router_;
  ReplicaSet& replicas_;
  std::vector<Shard> shards_;
};

}  // namespace kraken::group
