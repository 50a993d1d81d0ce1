#pragma once
// Compares state digests (state_digest.h) between replicas, and durably fences one that no majority agrees with.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/health/fences.h"

namespace kraken::group {

class Divergence {
 public:
  Divergence(Context& context, Peers& peers, const Topology& topology, ReplicaSet& replicas, Fences& fences)
      : context_(context),
        peers_(peers),
        topology_(topology),
        replicas_(replicas),
        fences_(fences),
        shards_(context.groups()) {}

  /// Does nothing until Timings::digests has passed since the last time.
  void send_digests();
  Result<> on_digests(std::size_t peer, std::string_view payload);
  /// Compares the received digests whose index has been applied here.
  void compare(Replica& replica);
  /// See Node::release.
  bool release(ShardId shard);

  void restore_fence(Replica& replica, const std::string& reason);
  /// The replica's rows were replaced.
  void reset(Replica& replica, std::string_view why);
  void forget(ShardId shard);

 private:
  struct Sample {
    raft::Index index{};
    StateDigest digest;
  };
  struct Shard {
    DigestVotes votes;
    std::map<raft::ReplicaId, Sample> received;  // ahead of this replica
    std::size_t differences = 0;                 // already logged
    raft::Index fenced_at{};
    bool released = false;  // an operator has overruled the digests
  };
  void judge(Replica& replica);
  void fence(Replica& replica, const std::vector<DigestVotes::Difference>& differences);
  void lift(Replica& replica, std::string_view why);
  void count() const;

  Context& context_;
  Peers& peers_;
  const Topology& topology_;
  ReplicaSet& replicas_;
  Fences& fences_;
  std::vector<Shard> shards_;
  MonotonicTime next_send_{};
};

}  // namespace kraken::group
