// The ring as this node has heard of it, and what follows: whom it talks to and where, where shards belong, what it reports of
// itself, and, on the leader of group 0, when another ring is adopted. Everything here may lag behind without harm.

#include <algorithm>
#include <tuple>

#include "consensus/group/engine.h"
#include "consensus/group/replica.h"
#include "src/base/codec.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kReportLife = std::chrono::seconds(4);   // reports come once a second
constexpr Duration kFedLately = std::chrono::seconds(10);   // a leader's beats come many times a second
constexpr Duration kKnockLife = std::chrono::seconds(30);   // a stranger knocks about once a second
constexpr Duration kHandOverPause = std::chrono::seconds(5);  // an attempt that failed is not repeated at once: proposals wait meanwhile
constexpr std::size_t kSlotsMax = 4 * kNodesMax;

}  // namespace

std::optional<std::size_t> Engine::slot_of(std::string_view label) const {
  const auto found = std::ranges::find(members_, label, &Member::label);
  if (found == members_.end()) return std::nullopt;
  return static_cast<std::size_t>(found - members_.begin());
}

std::size_t Engine::add_slot(Member member) {
  members_.push_back(member);
  linked_.emplace_back();
  inbound_.emplace_back();
  up_since_.emplace_back();
  reports_.emplace_back();
  peer_out_.emplace_back();
  return transport_->add(std::move(member));
}

/// Slots, addresses and targets from the state. The hashstate's address of a label is tried as well as the ring's: either may
/// be the newer one.
void Engine::bind_members() {
  slot_by_member_.clear();
  const RingNode* own = system_->member(options_.label, identity_.incarnation);
  self_member_ = own ? own->member : 0;
  for (const RingNode& row : system_->nodes) {
    if (row.state == NodeState::kDead || (!row.active() && system_->active(row.label))) continue;
    auto slot = slot_of(row.label);
    if (!slot) {
      if (members_.size() >= kSlotsMax) continue;
      slot = add_slot({.label = row.label, .host = row.host, .port = row.port, .weight = row.weight});
    }
    slot_by_member_.emplace(row.member, *slot);
    if (*slot == self_) continue;
    std::vector<Member> addresses{{.label = row.label, .host = row.host, .port = row.port, .weight = row.weight}};
    const auto wished = std::ranges::find(hashstate_, row.label, &Member::label);
    if (wished != hashstate_.end() && (wished->host != row.host || wished->port != row.port)) addresses.push_back(*wished);
    transport_->set_addresses(*slot, std::move(addresses));
  }
  targets_.clear();
  for (std::uint16_t shard = 0; shard <= options_.shards; ++shard) targets_.push_back(place(*system_, ShardId{shard}, options_.order));
  publish_ring();
}

Result<> Engine::set_hashstate(std::vector<Member> members) {
  // The founder and the pledges to it follow from the hashstate.
  if (!system_ && !must_join_) return fail(Code::kConflict, "the cluster has not formed yet; restart the node to change its hashstate");
  const auto added = std::ranges::count_if(members, [this](const Member& member) { return !slot_of(member.label); });
  if (members_.size() + static_cast<std::size_t>(added) > kSlotsMax)
    return fail(Code::kTooLarge, "this node has seen more than {} labels; restart it to change its hashstate", kSlotsMax);
  hashstate_ = std::move(members);
  hashstate_size_ = hashstate_.size();
  hashstate_since_ = clock_.monotonic();
  for (const Member& member : hashstate_) {
    const auto slot = slot_of(member.label);
    if (!slot) add_slot(member);
    if (slot && *slot != self_) transport_->set_addresses(*slot, {member});
  }
  if (system_) bind_members();
  return {};
}

void Engine::publish_ring() {
  auto ring = std::make_shared<const AdoptedRing>(system_->adopted());
  {
    const std::scoped_lock lock(ring_mutex_);
    ring_ = ring;
  }
  if (on_ring_) on_ring_(std::move(ring));
}

void Engine::set_address_callback(std::function<void(const std::string&, const std::string&)> callback) {
  on_address_ = std::move(callback);
  for (std::size_t peer = 0; peer < members_.size(); ++peer)
    if (peer != self_ && transport_->up(peer)) on_address_(members_[peer].label, transport_->address(peer).host);
}

std::shared_ptr<const AdoptedRing> Engine::ring() const {
  const std::scoped_lock lock(ring_mutex_);
  return ring_;
}

/// From group 0's rows here, or from a peer: the newest counts.
void Engine::system_changed(SystemState state) {
  if (stopped_ || !system_ || state.cluster_id != system_->cluster_id || state.revision <= system_->revision) return;
  const bool ring_changed = state.epoch != system_->epoch;
  const bool settled = !system_->settled() && state.settled();
  const bool raised = state.feature_version > system_->feature_version;
  system_ = std::move(state);
  if (!ring_changed && !settled && !raised) return;
  now_ = clock_.monotonic();
  bind_members();
  if (ring_changed || settled) log::info("raft.ring", "epoch={} nodes={} settled={}", system_->epoch, system_->ring().size(), system_->settled());
  if (raised) log::info("raft.version", "version={} Older binaries are refused from now on", system_->feature_version);
  kv::Batch batch;
  batch.put(kv::Family::kRaft, system_copy_key(), encode(*system_));
  writer_->put(std::move(batch), {});
  for (std::size_t peer = 0; peer < members_.size(); ++peer)
    if (peer != self_) send_state(peer);
  cut_strangers();
  next_moves_ = now_;
  for (const ShardId shard : active_) pump(shard);
  schedule_turn();
}

/// Connections that were made before the ring said who is behind a label, or which version everybody must know.
void Engine::cut_strangers() {
  for (std::size_t peer = 0; peer < members_.size(); ++peer) {
    if (peer == self_) continue;
    if (known_by(peer) < cluster_version()) {
      transport_->drop_outbound(peer);
      transport_->drop_inbound(peer);
    }
    const RingNode* row = system_->active(members_[peer].label);
    if (!row) continue;
    if (linked_[peer] && *linked_[peer] != row->incarnation) transport_->drop_outbound(peer);
    if (inbound_[peer] && *inbound_[peer] != row->incarnation) transport_->drop_inbound(peer);
  }
}

std::string Engine::label_of(std::uint32_t member) const {
  const RingNode* row = system_ ? system_->member(member) : nullptr;
  if (!row) return fmt::format("member {}", member);
  return row->state == NodeState::kDead ? row->label + " (gone)" : row->label;
}

/// How a request is told where to go instead; only the member number is read.
raft::ReplicaId Engine::hint_of(std::size_t peer) const {
  for (const auto& [number, slot] : slot_by_member_)
    if (slot == peer) return raft::replica_id(number, 1);
  return raft::ReplicaId{};
}

// ---- reports ----

bool Engine::live(std::size_t peer) const {
  return peer == self_ || (transport_->up(peer) && reports_[peer].at != MonotonicTime::min() && now_ - reports_[peer].at < kReportLife);
}

Report Engine::own_report() const {
  Report report;
  for (const Member& member : hashstate_)
    report.wish.push_back({.label = member.label, .host = member.host, .port = member.port, .weight = member.weight});
  for (std::size_t peer = 0; peer < members_.size(); ++peer)
    if (peer != self_ && transport_->up_both(peer)) report.hears.push_back(members_[peer].label);
  for (const auto& group : groups_) {
    if (!group) continue;
    ++report.replicas;
    // One that nobody feeds must not keep others out: its leader may have gone before it was a member for good, and nobody else knows of it.
    if (!group->caught_up && raft::raw(group->applied) == 0 && now_ - group->led < kFedLately) ++report.snapshots;
  }
  return report;
}

void Engine::send_reports() {
  const std::string payload = encode(own_report());
  for (std::size_t peer = 0; peer < members_.size(); ++peer)
    if (peer != self_) send_report(peer, payload);
}

void Engine::send_report(std::size_t peer, const std::string& payload) {
  if (payload.size() <= kFrameBytesMax) send_frame(peer, FrameKind::kReport, payload, true);
}

Result<> Engine::on_report(std::size_t peer, std::string_view payload) {
  KR_TRY(Report said, decode_report(payload));
  Reported& report = reports_[peer];
  const std::uint64_t wish = hash_of(said.wish);
  if (report.at == MonotonicTime::min() || now_ - report.at > kReportLife || report.wish != wish) report.since = now_;
  report.wish = wish;
  report.at = now_;
  report.said = std::move(said);
  return {};
}

// ---- another ring ----

/// Once a second; acts on the leader of group 0 alone.
void Engine::look_at_adoption() {
  Group* system = group_of(kSystemShard);
  if (!system_ || !system || !system->serving || !system->core.view().is_leader) {
    adoption_waits_for_.clear();
    return;
  }
  AdoptionView view{.state = *system_, .leader = options_.label, .reports = {}, .system_voters = {},
                    .stable_for = options_.timings.adopt_after, .force = now_ < adopt_force_until_};
  for (const raft::ReplicaId id : system->core.conf().voters) view.system_voters.push_back(raft::member_of(id));
  view.reports.push_back({.label = options_.label, .incarnation = identity_.incarnation, .wish = own_report().wish, .since = now_ - hashstate_since_});
  for (std::size_t peer = 0; peer < members_.size(); ++peer) {
    if (peer == self_ || !live(peer) || !inbound_[peer]) continue;
    view.reports.push_back({.label = members_[peer].label, .incarnation = *inbound_[peer], .wish = reports_[peer].said.wish,
                            .since = now_ - reports_[peer].since});
  }
  Adoption decided = decide_adoption(view, options_.order);
  adoption_waits_for_ = std::move(decided.waits_for);
  if (!adoption_waits_for_.empty() && adoption_waits_for_ != adoption_sentence_)
    log::info("raft.adoption", "epoch={} waits_for=\"{}\"", system_->epoch, adoption_waits_for_);
  adoption_sentence_ = adoption_waits_for_;
  if (!decided.hand_over_to.empty() && now_ >= system->next_transfer) {
    log::info("raft.adoption", "epoch={} leads_instead={}", system_->epoch, decided.hand_over_to);
    system->next_transfer = now_ + kHandOverPause;
    transfer(kSystemShard, decided.hand_over_to);
    return;
  }
  if (!decided.command || adopting_) return;
  adopting_ = true;
  adopt_force_until_ = {};
  log::info("raft.adopt", "epoch={} nodes={}", system_->epoch + 1, decided.command->nodes.size());
  propose_system(*decided.command, [this](Result<SystemOutcome> outcome) {
    adopting_ = false;
    if (!outcome) {
      log::warn("raft.adopt", "error=\"{}\"", outcome.error().to_string());
    } else if (*outcome != SystemOutcome::kDone) {
      log::warn("raft.adopt", "outcome=\"{}\"", to_string(*outcome));
    }
  });
}

Result<Replace> Engine::replacement(const std::string& label) const {
  if (!system_) return fail(Code::kUnavailable, "this node is not in a cluster yet");
  const RingNode* row = system_->active(label);
  const auto slot = slot_of(label);
  ReplacementView view{.state = *system_, .label = label, .heard = slot == self_, .others = {}, .knocks = {}};
  view.heard |= row && slot && transport_->up_both(*slot) && linked_[*slot] == row->incarnation;
  for (std::size_t peer = 0; peer < members_.size(); ++peer)
    if (peer != self_ && live(peer) && inbound_[peer]) view.others.push_back({members_[peer].label, *inbound_[peer], reports_[peer].said.hears});
  const auto stranger = strangers_.find(label);
  if (stranger != strangers_.end() && clock_.monotonic() - stranger->second.seen <= kKnockLife) view.knocks = stranger->second.incarnation;
  return decide_replacement(view);
}

/// For those that were started with --replace; about once a second while they knock.
void Engine::take_replacements() {
  if (replace_wanted_.empty() || now_ < next_replace_) return;
  next_replace_ = now_ + std::chrono::seconds(2);
  for (const std::string& label : std::exchange(replace_wanted_, {})) {
    auto command = replacement(label);
    if (!command) {
      log::info("raft.replace", "label={} not_yet=\"{}\"", label, command.error().detail);
      continue;
    }
    log::info("raft.replace", "label={} old={} new={}", label, command->old_incarnation.hex(), command->new_incarnation.hex());
    propose_system(*command, {});
  }
}

void Engine::propose_system(const SystemCommand& command, std::function<void(Result<SystemOutcome>)> done) {
  auto pending = std::make_shared<Pending>();
  pending->deadline = now_ + std::chrono::seconds(20);
  pending->finish = [done = std::move(done)](Result<std::string> result) {
    if (!done) return;
    if (!result) return done(std::unexpected(result.error()));
    Reader in(*result);
    const std::uint8_t outcome = in.u8();
    if (!in.ok() || outcome > static_cast<std::uint8_t>(SystemOutcome::kIncarnation)) return done(fail(Code::kInternal, "system command: malformed result"));
    done(static_cast<SystemOutcome>(outcome));
  };
  ClientShard& client = clients_[kSystemShard.value()];
  Proposal& proposal = client.waiting.emplace_back();
  proposal.pending = std::move(pending);
  proposal.command = encode(command);
  active_.insert(kSystemShard);
  pump(kSystemShard);
  schedule_turn();
}

MembershipStatus Engine::membership() const {
  MembershipStatus status{.cluster = {}, .shards = options_.shards, .waits_for = adoption_waits_for_, .standing = {}, .nodes = {}, .rollout = rollout()};
  for (const auto& group : groups_)
    if (group) ++status.replicas;
  if (!system_) {
    status.standing = not_ready();
    return status;
  }
  status.cluster = system_->cluster_id.hex();
  status.epoch = system_->epoch;
  status.settled = system_->settled();
  status.satisfied = static_cast<std::size_t>(std::ranges::count(system_->satisfied, true));
  status.nodes = system_->nodes;
  std::tie(status.belong, status.here) = belonging();
  status.filling = filling_;
  status.cuts = links_.cuts();
  const RingNode* own = system_->member(self_member_);
  if (own && own->active()) {
    status.standing = "member";
  } else if (own && own->state == NodeState::kLeaving) {
    status.standing = fmt::format("leaving the ring: {} replicas remain, do not stop this node yet", status.replicas);
  } else if (status.replicas > 0) {
    status.standing = fmt::format("not in the ring; {} replicas remain", status.replicas);
  } else {
    status.standing = "not in the ring: 0 replicas here, safe to stop";
  }
  return status;
}

}  // namespace kraken::group
