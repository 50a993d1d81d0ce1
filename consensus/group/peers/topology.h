#pragma once
// The newest ring that this node knows, its own hashstate, and what follows from them: which peer a member is, and
// where each shard belongs. All of it may lag without harming safety.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/peers/peers.h"
#include "consensus/group/system_state.h"

namespace kraken::group {

std::vector<WishNode> wish_of(const std::vector<Member>& members);

class Topology {
 public:
  using RingCallback = std::function<void(std::shared_ptr<const AdoptedRing>)>;

  /// `changed` is called when the epoch or the cluster version rises, and when the ring settles.
  Topology(Context& context, Peers& peers, const LoadedIdentity& loaded, Work changed);

  bool formed() const { return state_.has_value(); }
  /// REQUIRES: formed(), as does target().
  const SystemState& state() const { return *state_; }
  const Placement& target(ShardId shard) const { return targets_[shard.value()]; }
  /// Whether the ring wants this node to vote in the shard.
  bool belongs_here(ShardId shard) const;
  std::vector<std::string> voter_labels(ShardId shard) const;
  std::uint32_t cluster_version() const { return state_ ? state_->feature_version : kFirstVersion; }
  std::uint64_t recovery_epoch() const { return recovery_epoch_; }
  /// The revision in the local replica of group 0, which may be behind state().
  std::uint64_t applied_revision() const { return applied_revision_; }
  /// 0 if the ring does not know this data directory.
  std::uint32_t self_member() const { return self_member_; }

  /// Peers by member number, without dead members.
  const std::map<std::uint32_t, std::size_t>& members() const { return members_; }
  std::optional<std::size_t> peer_of(std::uint32_t member) const;
  std::optional<std::size_t> peer_of(raft::ReplicaId replica) const { return peer_of(raft::member_of(replica)); }
  /// 0 if the peer is not a member.
  std::uint32_t member_of(std::size_t peer) const;
  std::string label_of(std::uint32_t member) const;
  std::string label_of(raft::ReplicaId replica) const { return label_of(raft::member_of(replica)); }

  const std::vector<Member>& hashstate() const { return hashstate_; }
  MonotonicTime hashstate_since() const { return hashstate_since_; }
  bool in_hashstate(std::string_view label) const;
  Result<> set_hashstate(std::vector<Member> members);

  /// Takes the first state, which the caller has made durable.
  void join(SystemState state, std::uint64_t recovery_epoch);
  /// Ignores a state that is not newer.
  void update(SystemState state);
  void on_applied(SystemState state);
  /// The state as peers receive it. REQUIRES: formed().
  std::string encoded_state() const;
  void send_state(std::size_t peer);
  void on_ring(RingCallback callback) { on_ring_ = std::move(callback); }

  // Any thread.
  std::shared_ptr<const AdoptedRing> ring() const;
  bool single_node() const { return single_node_; }

 private:
  void bind_members();
  void disconnect_outsiders();

  Context& context_;
  Peers& peers_;
  Work changed_;
  RingCallback on_ring_;
  std::optional<SystemState> state_;
  std::uint64_t recovery_epoch_;
  std::uint64_t applied_revision_ = 0;
  std::uint32_t self_member_ = 0;
  std::map<std::uint32_t, std::size_t> members_;
  std::vector<Placement> targets_;
  std::vector<Member> hashstate_ = context_.options.members;
  MonotonicTime hashstate_since_ = context_.now();
  std::atomic<bool> single_node_{hashstate_.size() == 1};

  mutable std::mutex mutex_;  // guards ring_
  std::shared_ptr<const AdoptedRing> ring_ = std::make_shared<const AdoptedRing>();
};

}  // namespace kraken::group
