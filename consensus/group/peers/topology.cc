#include "consensus/group/peers/topology.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr std::size_t kPeersMax = 4 * kNodesMax;

}  // namespace

std::vector<WishNode> wish_of(const std::vector<Member>& members) {
  std::vector<WishNode> nodes;
  for (const Member& member : members)
    nodes.push_back({.label = member.label, .host = member.host, .port = member.port, .weight = member.weight});
  return nodes;
}

Topology::Topology(Context& context, Peers& peers, const LoadedIdentity& loaded, Work changed)
    : context_(context),
      peers_(peers),
      changed_(std::move(changed)),
      state_(loaded.system),
      recovery_epoch_(loaded.recovery_epoch) {
  if (state_) bind_members();
}

bool Topology::belongs_here(ShardId shard) const {
  return state_ && std::ranges::contains(target(shard).voters, self_member_);
}

std::vector<std::string> Topology::voter_labels(ShardId shard) const {
  std::vector<std::string> labels;
  if (!state_) return labels;
  for (const std::uint32_t member : target(shard).voters) labels.push_back(label_of(member));
  return labels;
}

std::optional<std::size_t> Topology::peer_of(std::uint32_t member) const {
  const auto found = members_.find(member);
  if (found == members_.end()) return std::nullopt;
  return found->second;
}

std::uint32_t Topology::member_of(std::size_t peer) const {
  for (const auto& [member, bound] : members_)
    if (bound == peer) return member;
  return 0;
}

std::string Topology::label_of(std::uint32_t member) const {
  const RingNode* row = state_ ? state_->member(member) : nullptr;
  if (!row) return fmt::format("member {}", member);
  return row->state == NodeState::kDead ? row->label + " (gone)" : row->label;
}

bool Topology::in_hashstate(std::string_view label) const {
  return std::ranges::contains(hashstate_, label, &Member::label);
}

Result<> Topology::set_hashstate(std::vector<Member> members) {
  const auto added =
      std::ranges::count_if(members, [this](const Member& member) { return !peers_.find(member.label); });
  if (peers_.size() + static_cast<std::size_t>(added) > kPeersMax)
    return fail(Code::kTooLarge, "this node has seen more than {} labels; restart it to change its hashstate",
                kPeersMax);
  hashstate_ = std::move(members);
  single_node_ = hashstate_.size() == 1;
  hashstate_since_ = context_.now();
  for (const Member& member : hashstate_) {
    const auto peer = peers_.find(member.label);
    if (!peer) peers_.add(member);
    if (peer && *peer != peers_.self()) context_.network.set_addresses(*peer, {member});
  }
  if (state_) bind_members();
  return {};
}

void Topology::bind_members() {
  members_.clear();
  const RingNode* own = state_->member(context_.options.label, context_.identity.incarnation);
  self_member_ = own ? own->member : 0;
  for (const RingNode& row : state_->nodes) {
    if (row.state == NodeState::kDead || (!row.active() && state_->active(row.label))) continue;
    std::vector<Member> addresses{{.label = row.label, .host = row.host, .port = row.port, .weight = row.weight}};
    auto peer = peers_.find(row.label);
    if (!peer && peers_.size() >= kPeersMax) continue;
    if (!peer) peer = peers_.add(addresses.front());
    members_.emplace(row.member, *peer);
    if (*peer == peers_.self()) continue;
    // Either the ring or the hashstate may have the newer address.
    const auto listed = std::ranges::find(hashstate_, row.label, &Member::label);
    if (listed != hashstate_.end() && (listed->host != row.host || listed->port != row.port))
      addresses.push_back(*listed);
    context_.network.set_addresses(*peer, std::move(addresses));
  }
  targets_.clear();
  for (std::uint16_t shard = 0; shard < context_.groups(); ++shard)
    targets_.push_back(place(*state_, ShardId{shard}, context_.options.order));
  auto adopted = std::make_shared<const AdoptedRing>(state_->adopted());
  {
    const std::scoped_lock lock(mutex_);
    ring_ = adopted;
  }
  if (on_ring_) on_ring_(std::move(adopted));
}

std::shared_ptr<const AdoptedRing> Topology::ring() const {
  const std::scoped_lock lock(mutex_);
  return ring_;
}

void Topology::join(SystemState state, std::uint64_t recovery_epoch) {
  state_ = std::move(state);
  recovery_epoch_ = std::max(recovery_epoch_, recovery_epoch);
  bind_members();
  disconnect_outsiders();
  peers_.broadcast(FrameKind::kSystemState, encoded_state());
  changed_();
}

void Topology::on_applied(SystemState state) {
  applied_revision_ = std::max(applied_revision_, state.revision);
  update(std::move(state));
}

void Topology::update(SystemState state) {
  if (context_.stopped() || !state_ || state.cluster_id != state_->cluster_id || state.revision <= state_->revision)
    return;
  const bool ring_changed = state.epoch != state_->epoch || (!state_->settled() && state.settled());
  const bool raised = state.feature_version > state_->feature_version;
  state_ = std::move(state);
  if (!ring_changed && !raised) return;
  bind_members();
  if (ring_changed)
    log::info("raft.ring", "epoch={} nodes={} settled={}", state_->epoch, state_->ring().size(), state_->settled());
  if (raised) log::info("raft.version", "version={}", state_->feature_version);
  kv::Batch batch;
  batch.put(kv::Family::kRaft, system_copy_key(), encode(*state_));
  context_.persist(std::move(batch));
  peers_.broadcast(FrameKind::kSystemState, encoded_state());
  disconnect_outsiders();
  changed_();
}

/// Closes connections that the current state would not have admitted.
void Topology::disconnect_outsiders() {
  for (const std::size_t peer : peers_.others()) {
    const PeerInfo& other = peers_[peer];
    const bool too_old = other.version < cluster_version();
    const RingNode* row = state_->active(other.label);
    if (too_old || (row && other.outbound && *other.outbound != row->incarnation)) context_.network.drop_outbound(peer);
    if (too_old || (row && other.inbound && *other.inbound != row->incarnation)) context_.network.drop_inbound(peer);
  }
}

std::string Topology::encoded_state() const {
  SystemState sent = *state_;
  sent.recovery_epoch = recovery_epoch_;  // a node that joins inherits it
  return encode(sent);
}

void Topology::send_state(std::size_t peer) {
  if (state_) peers_.send(peer, FrameKind::kSystemState, encoded_state());
}

}  // namespace kraken::group
