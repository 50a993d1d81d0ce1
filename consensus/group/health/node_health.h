#pragma once
// Keeps leadership away from a node whose disk is stalled or full, or that is shutting down. Such a node steps aside:
// it asks its peers not to transfer leadership to it.

#include <string_view>

#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class NodeHealth {
 public:
  NodeHealth(Context& context, Peers& peers, ReplicaSet& replicas)
      : context_(context), peers_(peers), replicas_(replicas) {}

  /// Must run in every turn, before its heartbeats are sent.
  void check_log_writer();
  void check_space();
  const kv::DiskGuard::State& space() const { return space_; }
  /// Whether the node is giving up all leadership.
  bool resigning() const { return sick_ || draining_; }
  bool others_would_lead() const;
  /// Whether the node's followers append too late, or not at all, so that reads must not wait for them.
  bool falls_behind() const { return space_.critical || context_.now() < behind_until_; }
  /// Steps aside for a reason outside the groups, or takes that back.
  void step_aside(bool is_sick);
  /// How long the node has stood aside without a break, or zero.
  Duration aside_for() const { return aside_ ? context_.clock.monotonic() - aside_since_ : Duration::zero(); }

  /// Steps aside permanently. Returns how many shards could still be handed over, and starts that if `transfer` is set.
  std::size_t drain(bool transfer);
  /// Stops leading and campaigning, even without a successor.
  void finish_drain();

  void on_peer_up(std::size_t peer);
  Result<> on_aside(std::size_t peer, std::string_view payload);

 private:
  void announce();
  void on_space(const kv::DiskGuard::State& state);

  Context& context_;
  Peers& peers_;
  ReplicaSet& replicas_;
  bool slow_ = false, stalled_ = false, sick_ = false;  // successive stages of a hanging log write
  MonotonicTime no_successor_at_{};
  kv::DiskGuard::State space_;
  bool checking_space_ = false;
  bool draining_ = false, drained_ = false;
  bool sick_elsewhere_ = false;
  bool aside_ = false;  // as last announced
  MonotonicTime aside_since_{};
  MonotonicTime behind_until_ = MonotonicTime::min();
};

}  // namespace kraken::group
