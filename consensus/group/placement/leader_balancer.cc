#include "consensus/group/placement/leader_balancer.h"

#include <algorithm>

#include "consensus/raft/quorum.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kStableFor = std::chrono::seconds(3);
constexpr Duration kCutFor = std::chrono::seconds(2);  // a node that has just started is missing from older reports
// Proposals wait during a transfer, so a failed one is not repeated soon.
constexpr Duration kReturnPause = std::chrono::seconds(30);
constexpr Duration kCutPause = std::chrono::seconds(5);
constexpr int kReturnsMax = 16;  // per call

}  // namespace

bool LeaderBalancer::may_transfer(const Replica& replica) const {
  return replica.serving && context_.now() >= replica.next_transfer && !replica.core.conf().joint();
}

/// The follower's node if it could take over at once, else null.
const PeerInfo* LeaderBalancer::successor(const Replica& replica, const raft::Core::Peer& follower) const {
  const auto peer = topology_.peer_of(follower.id);
  if (!follower.voter || !peer || !peers_.connected(*peer) || peers_[*peer].aside) return nullptr;
  if (follower.state != raft::Core::Peer::State::kReplicate || follower.match < replica.core.view().commit)
    return nullptr;
  return &peers_[*peer];
}

/// The nodes that have a replica of the shard or should get one.
std::vector<std::string> LeaderBalancer::labels_to_reach(const Replica& replica) const {
  std::vector<std::string> labels = topology_.voter_labels(replica.shard);
  for (const raft::ReplicaId id : raft::members(replica.core.conf()))
    if (const auto peer = topology_.peer_of(id); peer && !std::ranges::contains(labels, peers_[*peer].label))
      labels.push_back(peers_[*peer].label);
  return labels;
}

void LeaderBalancer::avoid_cut_links() {
  if (links_.cuts().empty()) return;
  std::map<std::string, std::size_t> transferred;
  for (Replica* replica : replicas_.all()) {
    if (!may_transfer(*replica)) continue;
    const std::vector<std::string> labels = labels_to_reach(*replica);
    const auto& wanted = topology_.target(replica->shard).voters;
    std::size_t fewest = links_.cut_off(context_.options.label, labels, kCutFor);
    std::optional<raft::ReplicaId> best;
    for (const raft::Core::Peer& follower : replica->core.peers()) {
      const PeerInfo* peer = successor(*replica, follower);
      if (!peer) continue;
      // A departing node would only pass leadership on again.
      if (topology_.belongs_here(replica->shard) && !std::ranges::contains(wanted, raft::member_of(follower.id)))
        continue;
      if (replica->shard == kSystemShard && !topology_.in_hashstate(peer->label)) continue;
      const std::size_t cut_off = links_.cut_off(peer->label, labels, {});
      if (cut_off >= fewest) continue;
      fewest = cut_off;
      best = follower.id;
    }
    if (!best) continue;
    ++transferred[topology_.label_of(*best)];
    replica->next_transfer = context_.now() + kCutPause;
    replicas_.transfer(*replica, *best);
  }
  for (const auto& [label, shards] : transferred)
    log::info("raft.make_room",
              "to={} shards={} Transferring leadership to a node that can reach nodes this one cannot", label, shards);
}

void LeaderBalancer::return_to_preferred(bool adoption_pending) {
  int returned = 0;
  for (Replica* replica : replicas_.all()) {
    const ShardId shard = replica->shard;
    const auto& wanted = topology_.target(shard).voters;
    if (!may_transfer(*replica) || context_.now() < next_return_[shard.value()] || wanted.empty()) continue;
    if (!mover_.move_of(shard).phase.empty() || (shard == kSystemShard && adoption_pending)) continue;
    for (const raft::Core::Peer& follower : replica->core.peers()) {
      const PeerInfo* peer = raft::member_of(follower.id) == wanted.front() ? successor(*replica, follower) : nullptr;
      if (!peer || context_.now() - peer->up_since < kStableFor) continue;
      const std::vector<std::string> labels = labels_to_reach(*replica);
      if (links_.cut_off(peer->label, labels, {}) > links_.cut_off(context_.options.label, labels, {})) continue;
      next_return_[shard.value()] = context_.now() + kReturnPause;
      replicas_.transfer(*replica, follower.id);
      if (++returned == kReturnsMax) return;
    }
  }
}

}  // namespace kraken::group
