#pragma once
// The leader's side of proposals and read indexes: batches them for the Raft core, and replies when the outcome is
// known.

#include <deque>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

#include "consensus/group/peers/router.h"
#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

/// The longest that proposals wait for a shard's previous batch: about one round on an overloaded node.
inline constexpr Duration kHoldBack = std::chrono::milliseconds(25);

class ShardServer {
 public:
  ShardServer(Context& context, Router& router, ReplicaSet& replicas)
      : context_(context), router_(router), replicas_(replicas), shards_(context.groups()) {}

  /// REQUIRES: the replica leads, as for read_index().
  void propose(Origin origin, const Replica& replica, const Request& request);
  void read_index(Origin origin, const Replica& replica);

  /// Gives the accumulated requests to the cores.
  void submit();
  bool has_work() const { return !dirty_.empty(); }
  MonotonicTime next_deadline() const { return held_.empty() ? MonotonicTime::max() : held_until_; }
  /// The longest time since a shard that is holding proposals back submitted any.
  Duration longest_hold() const;

  void on_stepped(const Replica& replica, const raft::Output& output, Applier::Job* job);
  void on_applied(Applier::Done& done);
  /// Fails the shard's requests, so that their senders retry elsewhere.
  void abort(ShardId shard);

 private:
  struct Accepted {
    raft::Index index{};
    raft::Seq ticket = 0;
  };
  struct Shard {
    std::vector<raft::in::Propose> proposals;  // not yet submitted
    std::deque<Accepted> accepted;             // in the log, not yet applied
    std::vector<Origin> reads;                 // not yet submitted
    std::map<raft::Seq, std::vector<Origin>> read_rounds;
    MonotonicTime submitted{};
    MonotonicTime stamped{};  // when replicated time was last advanced
    bool dirty = false;
  };
  void mark(ShardId shard);
  bool hold_back(const Replica& replica);
  void finish_proposal(raft::Seq ticket, Reply reply);
  void finish_reads(Shard& state, raft::Seq ticket, const Reply& reply);

  Context& context_;
  Router& router_;
  ReplicaSet& replicas_;
  std::vector<Shard> shards_;
  std::vector<ShardId> dirty_;
  std::unordered_map<raft::Seq, Origin> proposers_;  // by ticket
  std::set<ShardId> held_;
  MonotonicTime held_until_{};
};

}  // namespace kraken::group
