#include "consensus/group/placement/replica_mover.h"

#include <algorithm>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "consensus/group/placement/removal.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr unsigned kInboundMax = 32;
constexpr Duration kQuickCopy = std::chrono::seconds(1);
constexpr Duration kReportAgain = std::chrono::seconds(5);

}  // namespace

ReplicaMover::Inputs ReplicaMover::inputs_of(const Replica& replica) const {
  return {topology_.state().epoch, topology_.state().settled(), replica.core.view().conf_index};
}

ShardView ReplicaMover::view_of(const Replica& replica) const {
  const auto core = replica.core.view();
  ShardView view{.self = replica.core.self(),
                 .serving = core.serving,
                 .conf = replica.core.conf(),
                 .conf_index = core.conf_index,
                 .commit = core.commit,
                 .peers = {}};
  for (const raft::Core::Peer& peer : replica.core.peers()) {
    const bool responds =
        peer.last_contact != raft::Time{} && context_.now() - peer.last_contact < context_.options.timings.election_min;
    view.peers.push_back({.id = peer.id,
                          .match = peer.match,
                          .answers = responds,
                          .snapshot = peer.state == raft::Core::Peer::State::kSnapshot});
  }
  return view;
}

bool ReplicaMover::advance() {
  Inbound inbound;
  std::multimap<std::size_t, Replica*> by_urgency;  // fewest responsive voters first
  for (Replica* replica : replicas_.all()) {
    if (!replica->leads()) continue;
    const Shard& state = shards_[replica->shard.value()];
    if (state.in_place == inputs_of(*replica)) {
      report_arrival(replica->shard);
      continue;
    }
    std::size_t responsive = 0;
    for (const raft::Core::Peer& peer : replica->core.peers())
      if (peer.voter && context_.now() - peer.last_contact < context_.options.timings.election_min) ++responsive;
    by_urgency.emplace(responsive, replica);
    for (const auto& [id, learner] : state.memory.learners) {
      if (learner.caught_up) continue;
      ++inbound[raft::member_of(id)];
      if (context_.now() - learner.round_began > kQuickCopy) width_ = kInboundMin;
    }
  }
  double moving = 0;
  for (const auto& [responsive, replica] : by_urgency) {
    move(*replica, inbound);
    if (!move_of(replica->shard).phase.empty()) ++moving;
  }
  if (moving == 0) width_ = kInboundMin;
  counters().moving_shards.set(moving);
  return moving > 0;
}

void ReplicaMover::move(Replica& replica, Inbound& inbound) {
  Shard& state = shards_[replica.shard.value()];
  const ShardView view = view_of(replica);
  const Placement& target = topology_.target(replica.shard);
  const auto may_add = [&](std::uint32_t member) {
    const auto* live = connectivity_.live(topology_.peer_of(member).value_or(kNobody));
    return live && live->report.snapshots < width_ && inbound[member] < width_;
  };
  const Timings& timings = context_.options.timings;
  const auto quick_copies = [&] {
    return std::ranges::count_if(state.memory.learners, [&](const auto& one) {
      return !one.second.caught_up && context_.now() - one.second.round_began <= kQuickCopy;
    });
  };
  const auto copies_before = quick_copies();
  state.move = reconcile(view, target, {.round = timings.election_min, .patience = timings.move_patience}, may_add,
                         state.memory, context_.now());
  if (quick_copies() < copies_before) width_ = std::min(2 * width_, kInboundMax);
  if (state.move.kind == MoveAction::Kind::kChange) {
    for (const raft::ReplicaId id : state.move.target.learners)
      if (!raft::contains(raft::members(view.conf), id)) ++inbound[raft::member_of(id)];
    log::info("raft.move", "shard={} phase=\"{}\" epoch={} next_replica={}", replica.shard.value(), state.move.phase,
              target.epoch, state.move.target.next_replica);
    replicas_.step(replica, raft::in::ChangeConf{.ticket = replicas_.next_ticket(), .target = state.move.target});
  } else if (state.move.kind == MoveAction::Kind::kTransfer) {
    replicas_.transfer(replica, state.move.to);
  } else if (view.serving && (at_target(view, target) || mutant(Mutant::kSatisfiedEarly))) {
    state.in_place = inputs_of(replica);
    report_arrival(replica.shard);
  }
}

void ReplicaMover::report_arrival(ShardId shard) {
  const SystemState& ring = topology_.state();
  Shard& state = shards_[shard.value()];
  if (shard == kSystemShard || ring.satisfied[shard.value() - 1U] || context_.now() < state.next_report) return;
  if (context_.options.records_follow && records_epochs_[shard.value()] != ring.epoch) return;
  const Replica* system = replicas_.find(kSystemShard);  // every member has one, eventually
  if (!system) return;
  const auto view = system->core.view();
  if (!votes_are_of_the_ring(ring, topology_.applied_revision(), system->core.conf(), view.conf_index <= view.commit))
    return;
  state.next_report = context_.now() + kReportAgain;
  client_.propose(Satisfied{.epoch = ring.epoch, .shard = shard});
}

void ReplicaMover::report_satisfied(ShardId shard, std::uint64_t epoch) {
  records_epochs_[shard.value()] = std::max(records_epochs_[shard.value()], epoch);
}

}  // namespace kraken::group
