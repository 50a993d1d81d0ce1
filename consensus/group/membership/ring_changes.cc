#include "consensus/group/membership/ring_changes.h"

#include "consensus/group/membership/adoption.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kHandOverPause = std::chrono::seconds(5);  // proposals wait during each attempt

}  // namespace

void RingChanges::check_adoption() {
  Replica* system = replicas_.find(kSystemShard);
  if (!system || !system->serving) return waits_for_.clear();
  const MonotonicTime now = context_.now();
  const std::uint64_t epoch = topology_.state().epoch;
  AdoptionView view{.state = topology_.state(),
                    .leader = context_.options.label,
                    .reports = {},
                    .system_voters = {},
                    .stable_for = context_.options.timings.adopt_after,
                    .force = now < force_until_};
  for (const raft::ReplicaId id : system->core.conf().voters) view.system_voters.push_back(raft::member_of(id));
  view.reports.push_back(
      {view.leader, context_.identity.incarnation, wish_of(topology_.hashstate()), now - topology_.hashstate_since()});
  for (const std::size_t peer : peers_.others())
    if (const auto* live = connectivity_.live(peer); live && peers_[peer].inbound)
      view.reports.push_back({peers_[peer].label, *peers_[peer].inbound, live->report.wish, now - live->wish_since});
  const Adoption decision = decide_adoption(view, context_.options.order);
  if (!decision.waits_for.empty() && decision.waits_for != waits_for_)
    log::info("raft.adoption", "epoch={} waits_for=\"{}\"", epoch, decision.waits_for);
  waits_for_ = decision.waits_for;
  if (!decision.hand_over_to.empty() && now >= system->next_transfer) {
    log::info("raft.adoption", "epoch={} leads_instead={}", epoch, decision.hand_over_to);
    system->next_transfer = now + kHandOverPause;
    return replicas_.transfer(*system, decision.hand_over_to);
  }
  if (!decision.command || adopting_) return;
  adopting_ = true;
  force_until_ = {};
  log::info("raft.adopt", "epoch={} nodes={}", epoch + 1, decision.command->nodes.size());
  client_.propose(*decision.command, [this](Result<SystemOutcome> outcome) {
    adopting_ = false;
    if (!outcome) return log::warn("raft.adopt", "error=\"{}\"", outcome.error().to_string());
    if (*outcome != SystemOutcome::kDone) log::warn("raft.adopt", "outcome=\"{}\"", to_string(*outcome));
  });
}

Result<Replace> RingChanges::replacement(const std::string& label) const {
  if (!topology_.formed()) return fail(Code::kUnavailable, "this node is not in a cluster yet");
  const RingNode* row = topology_.state().active(label);
  const auto old = peers_.find(label);
  ReplacementView view{.state = topology_.state(),
                       .label = label,
                       .heard = old == peers_.self(),
                       .others = {},
                       .knocks = admission_.claimant(label)};
  view.heard |= row && old && peers_.connected(*old) && peers_[*old].outbound == row->incarnation;
  for (const std::size_t peer : peers_.others())
    if (const auto* live = connectivity_.live(peer); live && peers_[peer].inbound)
      view.others.push_back({peers_[peer].label, *peers_[peer].inbound, live->report.hears});
  return decide_replacement(view);
}

void RingChanges::check_replacements() {
  if (context_.now() < next_replacement_) return;
  for (const std::string& label : admission_.take_replace_requests()) {
    next_replacement_ = context_.now() + 2 * context_.tuning.maintenance;
    const auto command = replacement(label);
    if (!command) {
      log::info("raft.replace", "label={} not_yet=\"{}\"", label, command.error().detail);
      continue;
    }
    log::info("raft.replace", "label={} old={} new={}", label, command->old_incarnation.hex(),
              command->new_incarnation.hex());
    client_.propose(*command);
  }
}

Rollout RingChanges::rollout() const {
  return rollout_to(topology_.cluster_version() < kPreviousVersion ? kPreviousVersion : context_.tuning.known_version);
}

Rollout RingChanges::rollout_to(std::uint32_t version) const {
  Rollout status{.version = topology_.cluster_version(), .next = version, .waits_for = {}};
  if (!topology_.formed()) status.waits_for.emplace_back("this node is not in a cluster yet");
  if (!topology_.formed() || status.version >= status.next) return status;
  // Departing nodes count, because they still hold replicas. But none can finish departing until the cluster serves,
  // and the handshake admits none that lacks kPreviousVersion.
  const bool counts_departing = version > kPreviousVersion;
  for (const RingNode& row : topology_.state().nodes) {
    if (row.state == NodeState::kDead || row.member == topology_.self_member()) continue;
    if (!row.active() && !counts_departing) continue;
    const auto peer = peers_.find(row.label);
    if (!peer || !peers_.connected(*peer) || peers_[*peer].outbound != row.incarnation) {
      status.waits_for.push_back(fmt::format("{} is unreachable from {}", row.label, context_.options.label));
    } else if (peers_[*peer].version < status.next) {
      status.waits_for.push_back(fmt::format("{} runs an older binary (version {})", row.label, peers_[*peer].version));
    }
  }
  return status;
}

Result<RaiseVersion> RingChanges::raise_version(std::uint32_t version) const {
  const Rollout status = rollout_to(version);
  if (status.waits_for.empty()) return RaiseVersion{.epoch = topology_.state().epoch, .version = status.next};
  return fail(Code::kConflict,
              "the cluster version remains {} because not every node is known to support version {}: {}",
              status.version, status.next, fmt::join(status.waits_for, "; "));
}

}  // namespace kraken::group
