// What is looked at now and then: who leads.

#include <algorithm>

#include "consensus/group/counters.h"
#include "consensus/group/engine.h"
#include "consensus/raft/quorum.h"

#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kSettled = std::chrono::seconds(3);  // how long a node must have been there to be given leadership
constexpr Duration kReturnPause = std::chrono::seconds(30);
constexpr Duration kCutFor = std::chrono::seconds(2);  // who has just come is missing in reports that are a second old
constexpr Duration kMakeRoomPause = std::chrono::seconds(5);
constexpr Duration kHousekeepingBusy = std::chrono::milliseconds(50);
constexpr Duration kHousekeepingIdle = std::chrono::milliseconds(500);

}  // namespace

void Engine::housekeeping() {
  expire();
  move_replicas();
  take_replacements();
  next_housekeeping_ = now_ + (active_.empty() && tries_.empty() ? kHousekeepingIdle : kHousekeepingBusy);
  next_housekeeping_ = std::min(next_housekeeping_, std::max(next_moves_, now_ + kHousekeepingBusy));
  if (now_ < next_disk_look_) return;
  next_disk_look_ = now_ + std::chrono::seconds(1);
  compact_all();
  withdraw_lent();
  double led = 0;
  for (const auto& group : groups_) {
    if (group && group->serving) ++led;
  }
  send_reports();
  look_at_links();
  look_whether_filled();
  look_at_adoption();
  lead_from_where_all_are_reached();
  rebalance();
  if (now_ >= next_digests_) {
    next_digests_ = now_ + options_.timings.digests;
    say_digests();
  }
  counters().log_queue.set(static_cast<double>(writer_->queued()));
  counters().apply_queue.set(static_cast<double>(applier_->queued()));
  counters().leaders.set(led);
  watch_space();
  look_for_damage();
}

/// Leadership goes back to the voter that the ring prefers, so that it stays spread after failures; slowly, and only to one
/// that has been there for a while and holds everything that is committed.
void Engine::rebalance() {
  int moves = 16;
  for (const auto& group : groups_) {
    if (!group || !group->serving || sick_ || now_ < std::max(group->next_return, group->next_transfer)) continue;
    // Who leads group 0 while another ring is wished for may have been asked to for its sake (Adoption::hand_over_to).
    if (group->shard == kSystemShard && (adopting_ || !adoption_waits_for_.empty())) continue;
    // Only one that votes can lead; while replicas move, nobody is preferred.
    const auto& wanted = targets_[group->shard.value()].voters;
    if (wanted.empty() || group->moving || group->core.conf().joint()) continue;
    const auto& voters = group->core.conf().voters;
    const auto found = std::ranges::find(voters, wanted.front(), [](raft::ReplicaId id) { return raft::member_of(id); });
    if (found == voters.end()) continue;
    const raft::ReplicaId preferred = *found;
    const auto member = peer_of(preferred);
    if (preferred == group->core.self() || !member || !transport_->up_both(*member) || now_ - up_since_[*member] < kSettled || aside_.contains(*member))
      continue;
    const std::vector<std::string> others = company(*group);
    if (links_.cut_off(members_[*member].label, others, {}) > links_.cut_off(options_.label, others, {})) continue;
    const auto view = group->core.view();
    for (const raft::Core::Peer& peer : group->core.peers()) {
      if (peer.id != preferred || !peer.voter || peer.state != raft::Core::Peer::State::kReplicate || peer.match < view.commit) continue;
      // Proposals wait while it is tried: one that does not take over is not asked again soon.
      group->next_return = now_ + kReturnPause;
      hand_over(*group, preferred);
      --moves;
    }
    if (moves <= 0) return;
  }
}

// ---- a folder that came empty ----

std::pair<std::size_t, std::size_t> Engine::belonging() const {
  std::size_t belong = 0, here = 0;
  for (std::size_t shard = 0; shard < targets_.size(); ++shard) {
    if (std::ranges::find(targets_[shard].voters, self_member_) == targets_[shard].voters.end()) continue;
    ++belong;
    const Group* group = group_of(ShardId{static_cast<std::uint16_t>(shard)});
    if (group && group->caught_up && raft::contains(group->core.conf().voters, group->core.self())) ++here;
  }
  return {belong, here};
}

/// Once: what moves later, by another weight for instance, leaves no other node in want of this one.
void Engine::look_whether_filled() {
  if (!filling_ || targets_.empty() || self_member_ == 0) return;
  const auto [belong, here] = belonging();
  if (here < belong) return;
  filling_ = false;
  log::info("raft.filled", "shards={}", here);
  kv::Batch batch;
  batch.erase(kv::Family::kRaft, filling_key());
  writer_->put(std::move(batch), {});
}

// ---- links that are cut ----

void Engine::look_at_links() {
  Links::Heard heard;
  std::set<std::string>& own = heard[options_.label];
  const auto in_ring = [this](const std::string& label) { return !system_ || system_->active(label) != nullptr; };
  for (std::size_t peer = 0; peer < members_.size(); ++peer) {
    if (peer == self_ || !transport_->up_both(peer) || !in_ring(members_[peer].label)) continue;
    own.insert(members_[peer].label);
    if (!live(peer)) continue;
    std::set<std::string>& hears = heard[members_[peer].label];
    for (const std::string& label : reports_[peer].said.hears)
      if (in_ring(label)) hears.insert(label);
  }
  links_.look(std::move(heard), now_);
  std::map<std::string, std::string> ways;
  for (const CutLink& cut : links_.cuts()) {
    if (cut.one != options_.label && cut.other != options_.label) continue;
    const std::string& to = cut.one == options_.label ? cut.other : cut.one;
    if (std::string way = links_.way(options_.label, to); !way.empty()) ways.emplace(to, std::move(way));
  }
  counters().links_cut.set(static_cast<double>(links_.cuts().size()));
  const std::scoped_lock lock(ring_mutex_);
  ways_ = std::move(ways);
}

std::string Engine::way(const std::string& label) const {
  const std::scoped_lock lock(ring_mutex_);
  const auto way = ways_.find(label);
  return way == ways_.end() ? std::string() : way->second;
}

/// Whom the shard's leader has to reach: its replicas, and those that the ring wants to have one.
std::vector<std::string> Engine::company(const Group& group) const {
  std::vector<std::string> labels;
  for (const raft::ReplicaId replica : replicas_of(group))
    if (const auto peer = peer_of(replica)) labels.push_back(members_[*peer].label);
  for (const std::string& label : voter_labels(group.shard))
    if (std::ranges::find(labels, label) == labels.end()) labels.push_back(label);
  return labels;
}

/// A voter that its leader does not reach gets no log, and its node finds no leader. Another voter that reaches more of them leads
/// instead; leaderships come back as after any failure, once the link has stood for a while (rebalance).
void Engine::lead_from_where_all_are_reached() {
  if (links_.cuts().empty() || !system_ || targets_.empty()) return;
  std::map<std::string, std::size_t> handed;
  for (const auto& group : groups_) {
    if (!group || !group->serving || sick_ || draining_ || now_ < group->next_transfer || group->core.conf().joint()) continue;
    const std::vector<std::string> others = company(*group);
    std::size_t least = links_.cut_off(options_.label, others, kCutFor);
    if (least == 0) continue;
    const auto& wanted = targets_[group->shard.value()].voters;
    const bool is_wanted = std::ranges::find(wanted, self_member_) != wanted.end();
    const raft::Index commit = group->core.view().commit;
    std::optional<raft::ReplicaId> best;
    for (const raft::Core::Peer& peer : group->core.peers()) {
      const auto member = peer_of(peer.id);
      if (!peer.voter || !member || !transport_->up_both(*member) || aside_.contains(*member) || peer.state != raft::Core::Peer::State::kReplicate || peer.match < commit) continue;
      // Else it would be handed on again: a move ends with a leader that stays, and another ring is adopted by one that hears who comes.
      if (is_wanted && std::ranges::find(wanted, raft::member_of(peer.id)) == wanted.end()) continue;
      if (group->shard == kSystemShard && std::ranges::find(hashstate_, members_[*member].label, &Member::label) == hashstate_.end()) continue;
      const std::size_t cut_off = links_.cut_off(members_[*member].label, others, {});
      if (cut_off >= least) continue;
      least = cut_off;
      best = peer.id;
    }
    if (!best) continue;
    ++handed[label_of(*best)];
    group->next_transfer = now_ + kMakeRoomPause;
    hand_over(*group, *best);
  }
  for (const auto& [label, shards] : handed) log::info("raft.make_room", "to={} shards={} Transferring leadership to a node that can reach nodes this one cannot", label, shards);
}

bool Engine::reaches_a_quorum(const Group& group) const {
  const auto& voters = group.core.conf().voters;
  const auto reached = std::ranges::count_if(voters, [this](raft::ReplicaId id) {
    const auto peer = peer_of(id);
    return peer && (*peer == self_ || transport_->up_both(*peer));
  });
  return 2 * static_cast<std::size_t>(reached) > voters.size();
}

void Engine::hand_over(Group& group, raft::ReplicaId to) {
  counters().transfers.add();
  step(group, raft::in::Transfer{to});
}

void Engine::transfer(ShardId shard, const std::string& label) {
  Group* group = group_of(shard);
  if (!group || !group->core.view().is_leader) return;
  std::optional<raft::ReplicaId> best;
  raft::Index match{};
  for (const raft::Core::Peer& peer : group->core.peers()) {
    const auto member = peer_of(peer.id);
    if (!peer.voter || !member || !transport_->up(*member) || aside_.contains(*member)) continue;
    if (!label.empty() && members_[*member].label != label) continue;
    if (best && peer.match <= match) continue;
    best = peer.id;
    match = peer.match;
  }
  if (!best) return;
  hand_over(*group, *best);
  schedule_turn();
}

}  // namespace kraken::group
