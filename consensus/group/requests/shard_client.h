#pragma once
// This node as a client of any shard, local or not. It finds the leader and retries each proposal, read or query until
// it succeeds, fails permanently or reaches its deadline. Proposals are stamped under a session, so a retry is executed
// at most once.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "consensus/group/peers/router.h"
#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class ShardClient {
 public:
  ShardClient(Context& context, const Peers& peers, const Topology& topology, Router& router,
              const ReplicaSet& replicas)
      : context_(context),
        peers_(peers),
        topology_(topology),
        router_(router),
        replicas_(replicas),
        shards_(context.groups()) {}

  void propose(ShardId shard, std::string command, PendingPtr pending);
  /// Proposes to group 0. `done` runs on the loop.
  void propose(const SystemCommand& command, std::function<void(Result<SystemOutcome>)> done = {});
  /// Completes once the local rows are fresh enough for a linearizable read. kNotLeader: use query() instead.
  void read(ShardId shard, PendingPtr pending);
  /// Has some replica run the query.
  void query(ShardId shard, Request::Kind kind, std::string query, PendingPtr pending);
  /// The peer last reported to lead the shard, or kNobody.
  std::size_t leader_hint(ShardId shard) const {
    return shard.value() < shards_.size() ? shards_[shard.value()].hint : kNobody;
  }

  /// Has the next send() look at the shard again.
  void wake(ShardId shard);
  void wake_all() { wake_due(MonotonicTime::max()); }
  void wake_due(MonotonicTime now);
  void send();
  bool has_work() const { return !dirty_.empty(); }
  bool idle() const { return active_.empty() && attempts_.empty(); }
  MonotonicTime next_deadline() const;

  void on_reply(Reply reply);
  void on_leader_changed(const Replica& replica);
  /// A follower's job answers this node's proposals among its entries, in case the leader's disk is slower.
  void on_committed(const Replica& replica, Applier::Job& job);
  /// Takes this node's new session from such a job.
  void on_answers(const Applier::Done& done);
  void on_applied(const Replica& replica);
  /// The local replica was fenced or is being destroyed.
  void on_unreadable(const Replica& replica);
  /// While it is set, only leaders serve linearizable reads on this node. The others go to the leader as queries.
  void set_behind(bool is_behind);
  void on_peer_down(std::size_t peer);
  /// Fails requests that are past their deadline (all of them once the engine has stopped), and retries attempts that
  /// got no reply.
  void expire();

 private:
  struct Proposal {
    PendingPtr pending;
    std::string command;
    std::uint64_t session = 0;
    bool sent = false;  // an attempt awaits its reply
    MonotonicTime retry_at{};
    unsigned uncertain = 0;  // attempts that may have taken effect
  };
  struct Query {
    PendingPtr pending;
    std::string body;
    Request::Kind kind{};
    bool elsewhere = false;  // the local replica could not answer it
  };
  struct Shard {
    std::uint64_t session = 0;  // 0: none yet
    bool opening = false;
    raft::Index opened_at{};  // the local replica's entry that opens it
    std::uint64_t next_sequence = 1;
    std::deque<Proposal> waiting;  // for a sequence number
    std::map<std::uint64_t, Proposal> in_flight;
    std::vector<PendingPtr> reads;                         // need a read index
    std::multimap<raft::Index, PendingPtr> indexed_reads;  // wait until it is applied
    std::vector<Query> queries;
    std::size_t hint = kNobody;
    std::size_t rotation = 0;  // selects the next peer to try
    MonotonicTime due = MonotonicTime::max();
    MonotonicTime paused_until{};  // applies to all but proposals
    bool dirty = false;
    bool empty() const { return in_flight.empty() && waiting.empty() && reads.empty() && queries.empty() && !opening; }
  };
  /// One request to one node.
  struct Attempt {
    Request::Kind kind{};
    ShardId shard;
    std::size_t peer = kNobody;
    MonotonicTime sent{};
    std::uint64_t sequence = 0;
    std::vector<PendingPtr> reads{};
    Query query{};
  };

  bool admit(ShardId shard, const PendingPtr& pending, std::size_t queued, std::string_view what);
  void reject(ShardId shard, const PendingPtr& pending, Code code, std::string_view why);
  bool leaderless(const Replica& replica) const;
  bool can_read(const Replica* replica) const;
  std::size_t pick_leader(ShardId shard) const;
  std::size_t pick_replica(ShardId shard, const Query& query, std::size_t leader) const;
  void send(ShardId shard);
  Request begin(Attempt attempt);
  void redirect_reads(ShardId shard);
  void send_proposals(ShardId shard, std::size_t leader);
  void send_queries(ShardId shard, std::size_t leader);
  void on_proposal_reply(const Attempt& attempt, Reply& reply);
  void on_verdict(Shard& state, Proposal proposal, Reply& reply);
  void on_session_reply(const Attempt& attempt, const Reply& reply);
  void on_read_reply(Attempt& attempt, const Reply& reply);
  void on_query_reply(Attempt& attempt, Reply& reply);
  void abandon(const std::function<bool(const Attempt&)>& which);
  bool expired(ShardId shard, const PendingPtr& pending, Code code, std::string_view why);
  void expire(ShardId shard);

  Context& context_;
  const Peers& peers_;
  const Topology& topology_;
  Router& router_;
  const ReplicaSet& replicas_;
  std::vector<Shard> shards_;
  std::set<ShardId> active_;  // shards that are not empty()
  std::vector<ShardId> dirty_;
  std::unordered_map<std::uint64_t, Attempt> attempts_;  // by request ID
  bool is_behind_ = false;
};

}  // namespace kraken::group
