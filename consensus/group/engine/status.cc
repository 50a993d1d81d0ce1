#include "consensus/group/engine/status.h"

#include <algorithm>

#include "consensus/raft/quorum.h"

namespace kraken::group {
namespace {

constexpr Duration kCutPatience = std::chrono::seconds(20);

}  // namespace

std::string StatusReporter::join_labels(const std::vector<std::uint32_t>& members) const {
  std::string text;
  for (const std::uint32_t member : members) text += (text.empty() ? "" : ", ") + topology_.label_of(member);
  return text;
}

ShardStatus StatusReporter::shard(ShardId shard) const {
  ShardStatus status{.shard = shard, .leader = {}, .voters = topology_.voter_labels(shard)};
  const Replica* replica = replicas_.find(shard);
  if (!replica) {
    if (const std::size_t hint = client_.leader_hint(shard); hint != kNobody) status.leader = peers_[hint].label;
    return status;
  }
  const auto view = replica->core.view();
  status.local = true;
  status.is_leader = view.is_leader;
  status.serving = view.serving;
  if (view.leader) status.leader = topology_.label_of(*view.leader);
  // The actual voters, in the ring's order as far as it ranks them.
  std::multiset<std::string> voters;
  for (const raft::ReplicaId id : replica->core.conf().voters) voters.insert(topology_.label_of(id));
  std::erase_if(status.voters, [&](const std::string& label) { return voters.extract(label).empty(); });
  for (const std::string& label : voters) status.voters.push_back(label);
  for (const raft::ReplicaId id : replica->core.conf().learners) status.learners.push_back(topology_.label_of(id));
  if (view.is_leader) {
    const MoveAction& move = mover_.move_of(shard);
    status.lacks = missing_voters(*replica);
    status.move = {.phase = move.phase,
                   .to = join_labels(move.adding),
                   .from = join_labels(move.removing),
                   .behind = move.behind,
                   .percent = move.percent};
  }
  status.term = raft::raw(view.term);
  status.first = raft::raw(view.first);
  status.last = raft::raw(view.last);
  status.commit = raft::raw(view.commit);
  status.applied = raft::raw(replica->applied);
  status.log_bytes = replica->log.bytes();
  status.fenced = replica->fenced;
  const auto [digest_index, digest] = context_.applier.digest(shard);
  status.digest_index = raft::raw(digest_index);
  status.digest = digest.hex();
  status.now = context_.applier.now(shard);
  status.leader_heard = replicas_.staleness(*replica);
  return status;
}

/// Empty if as many voters follow the leader as the ring wants.
std::vector<std::string> StatusReporter::missing_voters(const Replica& replica) const {
  std::vector<std::string> missing;
  std::vector<std::uint32_t> following{raft::member_of(replica.core.self())};
  for (const raft::Core::Peer& peer : replica.core.peers()) {
    if (!peer.voter) continue;
    if (peer.state == raft::Core::Peer::State::kReplicate &&
        context_.now() - peer.last_contact < 2 * context_.options.timings.election_max) {
      following.push_back(raft::member_of(peer.id));
    } else {
      missing.push_back(topology_.label_of(peer.id));
    }
  }
  const auto& wanted = topology_.target(replica.shard).voters;
  if (following.size() >= wanted.size()) return {};
  for (const std::uint32_t member : wanted) {
    const std::string label = topology_.label_of(member);
    if (!std::ranges::contains(following, member) && !std::ranges::contains(missing, label)) missing.push_back(label);
  }
  return missing;
}

std::vector<PeerStatus> StatusReporter::peers() const {
  std::vector<PeerStatus> all;
  for (const std::size_t peer : peers_.others()) {
    const MonotonicTime heard = context_.network.heard(peer);
    all.push_back(
        {.label = peers_[peer].label,
         .up = peers_.connected(peer),
         .heard = heard == MonotonicTime::min() ? Duration::max() : context_.clock.monotonic() - heard,
         .refused = context_.network.refused(peer),
         .way = connectivity_.way(peers_[peer].label),
         .aside_for = peers_[peer].aside ? context_.clock.monotonic() - peers_[peer].aside_since : Duration::zero()});
  }
  return all;
}

MembershipStatus StatusReporter::membership() const {
  MembershipStatus status{.cluster = {},
                          .shards = context_.options.shards,
                          .waits_for = ring_changes_.adoption_waits_for(),
                          .standing = standing(),
                          .replicas = replicas_.all().size(),
                          .nodes = {},
                          .rollout = ring_changes_.rollout()};
  if (!topology_.formed()) return status;
  const SystemState& state = topology_.state();
  const Formation::Progress progress = formation_.progress();
  status.cluster = state.cluster_id.hex();
  status.epoch = state.epoch;
  status.settled = state.settled();
  status.satisfied = static_cast<std::size_t>(std::ranges::count(state.satisfied, true));
  status.nodes = state.nodes;
  for (const RingNode& node : state.nodes)
    if (node.active() && ring_changes_.is_claimed(node.label)) status.claimed.push_back(node.label);
  status.belong = progress.wanted;
  status.here = progress.present;
  status.filling = formation_.filling();
  status.cuts = connectivity_.links().cuts();
  return status;
}

bool StatusReporter::reachable(std::uint32_t member) const {
  const auto peer = topology_.peer_of(member);
  return peer && (*peer == peers_.self() || peers_.connected(*peer));
}

std::string StatusReporter::refusal() const {
  for (const std::size_t peer : peers_.others())
    if (!context_.network.refused(peer).empty()) return context_.network.refused(peer);
  return {};
}

std::string StatusReporter::standing() const {
  if (!topology_.formed()) {
    if (std::string why = refusal(); !why.empty()) return why;
    if (formation_.must_join()) return "a cluster already exists; this node is waiting to be added to its ring";
    std::string missing;
    for (const std::size_t peer : peers_.others())
      if (!peers_.connected(peer)) missing += (missing.empty() ? "" : ", ") + peers_[peer].label;
    return missing.empty() ? "the cluster is forming"
                           : "the cluster forms once these nodes have been reached: " + missing;
  }
  const RingNode* own = topology_.state().member(topology_.self_member());
  const std::size_t count = replicas_.all().size();
  if (own && own->active()) return "member";
  if (own && own->state == NodeState::kLeaving)
    return fmt::format("leaving the ring: {} replicas remain, do not stop this node yet", count);
  return count > 0 ? fmt::format("not in the ring; {} replicas remain", count)
                   : "not in the ring: 0 replicas here, safe to stop";
}

std::string StatusReporter::not_ready() {
  const RingNode* own = topology_.formed() ? topology_.state().member(topology_.self_member()) : nullptr;
  if (!own || own->state == NodeState::kDead) return standing();
  for (const Replica* replica : replicas_.all())
    if (std::string why = not_ready(*replica); !why.empty()) return why;
  for (std::uint16_t i = 0; formation_.filling() && i < context_.groups(); ++i) {
    if (!topology_.belongs_here(ShardId{i}) || has_arrived(ShardId{i})) continue;
    const Formation::Progress progress = formation_.progress();
    return fmt::format(
        "this node started with an empty disk and has received {} of its {} shards. Do not restart or replace another "
        "node until it has all of them",
        progress.present, progress.wanted);
  }
  was_ready_ = true;
  return {};
}

std::string StatusReporter::not_ready(const Replica& replica) const {
  const Timings& timings = context_.options.timings;
  const std::uint16_t number = replica.shard.value();
  const auto& voters = replica.core.conf().voters;
  // Learners do not count, except in group 0, which says where everything is.
  if (replica.shard != kSystemShard && !raft::contains(voters, replica.core.self())) return {};
  if (!replica.fenced.empty()) return {};  // it must not take the node's other shards out of service
  if (replica.stopped) return fmt::format("shard {} has stopped: its state differs from its leader's", number);
  // Requests wait through a change of leader. That takes longer if the cause is a cut link.
  const auto reached =
      std::ranges::count_if(voters, [this](raft::ReplicaId id) { return reachable(raft::member_of(id)); });
  Duration patience = 2 * timings.election_max;
  if (2 * static_cast<std::size_t>(reached) > voters.size()) patience = std::max(patience, kCutPatience);
  const auto view = replica.core.view();
  const bool was_ready = was_ready_ || replica.caught_up;
  if (was_ready && !view.serving && (!view.leader || view.is_leader) && context_.now() - replica.led < patience)
    return {};
  if (!view.leader) {
    std::string why = refusal();
    return why.empty() ? fmt::format("shard {} has no leader", number) : why;
  }
  if (!was_ready && replica.applied < view.commit)
    return fmt::format("shard {} has applied {} of {} entries", number, raft::raw(replica.applied),
                       raft::raw(view.commit));
  if (view.is_leader && !view.serving) return fmt::format("shard {} has a new leader", number);
  // A follower learns what it lacks only after the first heartbeats.
  if (!was_ready && !view.is_leader && context_.now() - 3 * timings.beat < replica.first_heard)
    return fmt::format("shard {} has only just made contact with its leader", number);
  return {};
}

/// A learner that is up to date counts if its promotion waits only for an unreachable node.
bool StatusReporter::has_arrived(ShardId shard) const {
  const Replica* replica = replicas_.find(shard);
  if (!replica || !replica->core.leader() || raft::raw(replica->applied) == 0 ||
      replica->applied < replica->core.view().commit)
    return false;
  return raft::contains(replica->core.conf().voters, replica->core.self()) ||
         !std::ranges::all_of(topology_.target(shard).voters,
                              [this](std::uint32_t member) { return reachable(member); });
}

}  // namespace kraken::group
