#include "consensus/group/placement/replica_reaper.h"

#include <algorithm>
#include <utility>

#include "consensus/group/mutants.h"
#include "consensus/group/placement/removal.h"
#include "src/base/codec.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kNotifyAgain = std::chrono::seconds(1);
constexpr Duration kInquireAgain = std::chrono::seconds(5);
constexpr Duration kRemovalTimeout = std::chrono::seconds(10);

Request removal_request(Request::Kind kind, ShardId shard, raft::ReplicaId id, std::uint64_t argument) {
  return {.kind = kind, .shard = shard, .stamp = {}, .body = Writer().u64(raft::raw(id)).u64(argument).str()};
}

}  // namespace

void ReplicaReaper::check() {
  for (const Replica* replica : replicas_.all()) {
    if (replica->leads()) {
      find_removed(*replica);
      notify_removed(replica->shard);
    } else {
      shards_[replica->shard.value()].members.clear();
      inquire(*replica);
    }
  }
}

void ReplicaReaper::find_removed(const Replica& replica) {
  const auto view = replica.core.view();
  if (!view.serving || (view.conf_index > view.commit && !mutant(Mutant::kDestroyedUncommitted))) return;
  Shard& state = shards_[replica.shard.value()];
  for (const raft::ReplicaId id : std::exchange(state.members, raft::members(replica.core.conf())))
    if (!raft::contains(state.members, id) && id != replica.core.self()) state.removed.try_emplace(id);
}

void ReplicaReaper::on_vote_request(const raft::Hdr& header) {
  const Replica* replica = replicas_.find(shard_of(header.group));
  if (!replica || replica->stopped || !is_removed(replica->core, header.from)) return;
  shards_[replica->shard.value()].removed.try_emplace(header.from);
  notify_removed(replica->shard);
}

void ReplicaReaper::notify_removed(ShardId shard) {
  auto& removed = shards_[shard.value()].removed;
  for (auto entry = removed.begin(); entry != removed.end();) {
    const raft::ReplicaId id = entry->first;
    const RingNode* row = topology_.state().member(raft::member_of(id));
    const auto peer = row ? peers_.find(row->label) : std::nullopt;
    if (!peer || peers_[*peer].outbound.value_or(row->incarnation) != row->incarnation) {
      entry = removed.erase(entry);  // its directory is gone
      continue;
    }
    if (peers_.can_send(*peer) && context_.now() >= entry->second) {
      entry->second = context_.now() + kNotifyAgain;
      router_.call(*peer, removal_request(Request::Kind::kDestroy, shard, id, raft::sequence_of(id) + 1),
                   kRemovalTimeout, [this, shard, id](const Reply& reply) {
                     if (reply.outcome == Reply::Outcome::kDone) shards_[shard.value()].removed.erase(id);
                   });
    }
    ++entry;
  }
}

/// Confirms only a durable deletion, so it is a repeated request that gets the reply.
void ReplicaReaper::serve_destroy(const Origin& origin, const Request& request) {
  Reader in(request.body);
  const raft::ReplicaId id{in.u64()};
  const std::uint64_t min_sequence = in.u64();
  if (!in.ok() || !in.empty() || raft::member_of(id) != topology_.self_member() ||
      min_sequence <= raft::sequence_of(id))
    return;
  if (replicas_.destroying(request.shard)) return;
  Replica* replica = replicas_.find(request.shard);
  if (replica && raft::sequence_of(replica->core.self()) <= raft::sequence_of(id))
    return replicas_.destroy(*replica, min_sequence);
  router_.reply(origin, {.outcome = Reply::Outcome::kDone});
}

bool ReplicaReaper::orphaned(const Replica& replica) const {
  return !replica.leads() && context_.now() - replica.led >= context_.options.timings.orphan;
}

void ReplicaReaper::inquire(const Replica& replica) {
  const ShardId shard = replica.shard;
  const raft::ReplicaId id = replica.core.self();
  MonotonicTime& next = shards_[shard.value()].next_inquiry;
  if (!orphaned(replica) || context_.now() < next) return;
  next = context_.now() + std::min(kInquireAgain, context_.options.timings.orphan);
  const Request request =
      removal_request(Request::Kind::kAmIGone, shard, id, raft::raw(replica.core.view().conf_index));
  for (const std::size_t peer : peers_.others()) {
    if (!peers_.can_send(peer)) continue;
    router_.call(peer, request, kRemovalTimeout, [this, shard, id](const Reply& reply) {
      Replica* same = replicas_.find(shard, id);
      if (reply.outcome != Reply::Outcome::kDone || !same || !orphaned(*same)) return;
      log::info("raft.orphan", "shard={} replica={} The replica was removed from its group while it was unreachable",
                shard.value(), raft::raw(id));
      replicas_.destroy(*same, raft::sequence_of(id) + 1);
    });
  }
}

void ReplicaReaper::serve_am_i_gone(const Origin& origin, const Request& request) {
  Reader in(request.body);
  const raft::ReplicaId id{in.u64()};
  const raft::Index their_conf{in.u64()};
  const Replica* replica = replicas_.find(request.shard);
  if (!in.ok() || !replica) return router_.reply(origin, {.outcome = Reply::Outcome::kNotReplica});
  const auto view = replica->core.view();
  bool gone = is_removed(replica->core, id);
  if (mutant(Mutant::kGoneUncommitted))
    gone |= view.conf_index > view.commit && !raft::contains(raft::members(replica->core.conf()), id);
  if (gone && view.conf_index > their_conf) return router_.reply(origin, {.outcome = Reply::Outcome::kDone});
  router_.reply(origin, {.outcome = Reply::Outcome::kNotLeader, .hint = view.leader.value_or(raft::ReplicaId{})});
}

}  // namespace kraken::group
