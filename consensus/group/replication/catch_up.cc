#include "consensus/group/replication/catch_up.h"

#include <algorithm>
#include <utility>

#include "consensus/group/mutants.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr int kPinTimeouts = 15;  // a download that makes progress may take this many idle timeouts

}  // namespace

struct CatchUp::Replacement {
  ShardId shard;
  std::shared_ptr<std::atomic<bool>> alive;
  raft::SnapMeta meta;
  Import rows;
  kv::Batch log_changes;
  Done done;
  Result<> result{};
};

void CatchUp::on_stepped(Replica& replica, const raft::Output& output) {
  for (const raft::Output::Fetch& wanted : output.fetch) read_log(replica, wanted);
  for (const raft::ReplicaId follower : output.need_snapshot)
    context_.post([this, shard = replica.shard, id = replica.core.self(), follower] {
      if (Replica* same = replicas_.find(shard, id)) send_snapshot(*same, follower);
    });
  if (output.install) install(replica, *output.install);
}

void CatchUp::on_destroying(const Replica& replica) {
  unpin(replica.shard, [](const Pin&) { return true; });
  shards_[replica.shard.value()] = {};
}

bool CatchUp::expired(const Pin& pin) const {
  return context_.now() >= pin.until || context_.snapshots.idle(pin.meta.snap_id) >= context_.options.timings.snapshot;
}

void CatchUp::unpin(ShardId shard, const std::function<bool(const Pin&)>& which) {
  std::erase_if(shards_[shard.value()].pins, [&](const Pin& pin) {
    if (!which(pin)) return false;
    context_.snapshots.withdraw(pin.meta.snap_id);
    return true;
  });
}

void CatchUp::compact_logs() {
  const Limits& limits = context_.options.limits;
  std::uint64_t bytes = 0;
  for (const Replica* replica : replicas_.all()) bytes += replica->log.bytes();
  // Once over the limit, shrink to half of it.
  logs_too_large_ = bytes > limits.log_max_node_bytes / (logs_too_large_ ? 2 : 1);
  std::uint64_t keep_bytes = limits.log_keep_bytes;
  if (logs_too_large_) keep_bytes = std::min(keep_bytes, limits.log_max_node_bytes / 2 / replicas_.all().size());
  for (Replica* replica : replicas_.all()) {
    unpin(replica->shard, [&](const Pin& pin) {
      for (const raft::Core::Peer& peer : replica->core.peers())
        if (peer.id == pin.follower)
          return expired(pin) || peer.state == raft::Core::Peer::State::kReplicate || peer.match >= pin.meta.index;
      return true;
    });
    compact(*replica, keep_bytes);
  }
}

/// The last index that may be dropped.
raft::Index CatchUp::compaction_target(const Replica& replica, std::uint64_t keep_bytes) const {
  const Limits& limits = context_.options.limits;
  raft::Index stored = std::min(replica.applied, context_.applier.stored(replica.shard));
  if (mutant(Mutant::kCompactAboveStored)) stored = replica.applied;
  if (mutant(Mutant::kCompactAboveApplied)) stored = replica.core.view().commit;
  raft::Index target = std::min(replica.log.suffix(limits.log_keep_entries, keep_bytes) - 1, stored);
  const bool wait_for_all = replica.log.bytes() < limits.log_max_bytes && !logs_too_large_;
  const Duration grace = context_.tuning.follower_grace * context_.options.timings.election_max;
  for (const raft::Core::Peer& peer : replica.core.peers()) {
    if (peer.state == raft::Core::Peer::State::kSnapshot) continue;  // it has a pin
    if (wait_for_all || context_.now() - peer.last_contact < grace) target = std::min(target, peer.match);
  }
  for (const Pin& pin : shards_[replica.shard.value()].pins) target = std::min(target, pin.meta.index);
  return target;
}

void CatchUp::compact(Replica& replica, std::uint64_t keep_bytes) {
  Shard& state = shards_[replica.shard.value()];
  // A compaction queued behind an install would overwrite the new log's start with an older one.
  if (state.compacting || (state.installing && !mutant(Mutant::kCompactsDuringInstall))) return;
  // The slack makes compactions infrequent.
  const std::uint64_t keep_entries = context_.options.limits.log_keep_entries;
  if (replica.log.entries() <= keep_entries + keep_entries / 4 && replica.log.bytes() <= keep_bytes + keep_bytes / 4)
    return;
  const raft::Index target = compaction_target(replica, keep_bytes);
  const auto term = replica.core.term_at(target);
  if (target < replica.log.first() || !term) return;
  state.compacting = true;
  kv::Batch batch;
  add_compaction(replica.shard, target + 1, {.index = target, .term = *term, .conf = replica.core.conf_at(target)},
                 batch);
  context_.persist(std::move(batch), [this, shard = replica.shard, id = replica.core.self(), first = target + 1] {
    Replica* same = replicas_.find(shard, id);
    if (!same) return;
    shards_[shard.value()].compacting = false;
    same->log.drop_before(first);
    replicas_.step(*same, raft::in::Compacted{first});
  });
}

void CatchUp::read_log(const Replica& replica, const raft::Output::Fetch& wanted) {
  const ShardId shard = replica.shard;
  const auto deliver = [this, shard, id = replica.core.self(), peer = wanted.peer](std::vector<raft::Entry> entries) {
    context_.post([this, shard, id, fetched = raft::in::Fetched{peer, std::move(entries)}]() mutable {
      if (Replica* same = replicas_.find(shard, id)) replicas_.step(*same, std::move(fetched));
    });
  };
  const bool queued = context_.workers.read([this, shard, wanted, deliver] {
    auto entries = read_entries(context_.store, shard, wanted.lo, wanted.hi - 1, wanted.max_bytes);
    if (entries) return deliver(std::move(*entries));
    log::warn("raft.fetch", "shard={} index={} error=\"{}\"", shard.value(), raft::raw(wanted.lo),
              entries.error().to_string());
    deliver({});
  });
  if (!queued) deliver({});
}

std::optional<raft::SnapMeta> CatchUp::offer(const Replica& replica) {
  if (!hooks_.trusted(replica)) return std::nullopt;
  context_.applier.flush();
  auto view = context_.store.snapshot();
  const auto applied = load_applied(*view, replica.shard);
  if (!applied || applied->index + 1 < replica.log.first() || applied->index > replica.core.view().commit)
    return std::nullopt;
  raft::SnapMeta meta{.index = applied->index,
                      .term = applied->term,
                      .conf = replica.core.conf_at(applied->index),
                      .snap_id = context_.rng.next() | 1};
  if (mutant(Mutant::kSnapshotUncommittedConf)) meta.conf = replica.core.conf();
  context_.snapshots.offer(replica.shard, meta, std::move(view));
  return meta;
}

void CatchUp::send_snapshot(Replica& replica, raft::ReplicaId follower) {
  std::vector<Pin>& pins = shards_[replica.shard.value()].pins;
  unpin(replica.shard, [&](const Pin& pin) {
    return pin.follower == follower && (expired(pin) || pin.meta.index + 1 < replica.log.first());
  });
  // Repeating an offer lets the follower resume its download.
  const auto pinned = std::ranges::find(pins, follower, &Pin::follower);
  if (pinned != pins.end())
    return replicas_.step(replica, raft::in::SnapReady{.for_peer = follower, .meta = pinned->meta, .ok = true});
  const auto meta = offer(replica);
  if (!meta) return replicas_.step(replica, raft::in::SnapReady{.for_peer = follower, .meta = {}, .ok = false});
  log::info("raft.snapshot_offer", "shard={} index={} peer={}", replica.shard.value(), raft::raw(meta->index),
            raft::raw(follower));
  pins.push_back({.follower = follower,
                  .meta = *meta,
                  .until = context_.now() + kPinTimeouts * context_.options.timings.snapshot});
  replicas_.step(replica, raft::in::SnapReady{.for_peer = follower, .meta = *meta, .ok = true});
}

void CatchUp::download(ShardId shard, const raft::SnapMeta& meta, std::size_t peer, SnapshotTransfer::Done done) {
  context_.snapshots.fetch(
      {.shard = shard, .meta = meta, .from = context_.network.address(peer), .hello = hooks_.hello(peer)},
      [this, then = std::move(done)](Result<Import> rows) mutable {
        context_.post([run = std::move(then), result = std::move(rows)]() mutable { run(std::move(result)); });
      });
}

void CatchUp::install(const Replica& replica, const raft::Output::Install& wanted) {
  const ShardId shard = replica.shard;
  const raft::ReplicaId id = replica.core.self();
  const raft::SnapMeta meta = wanted.meta;
  shards_[shard.value()].installing = true;
  const auto done = [this, shard, id, meta](const Result<>& result) {
    Replica* same = replicas_.find(shard, id);
    if (!same) return;
    shards_[shard.value()].installing = false;
    if (result) same->log.reset(meta.index + 1);
    replicas_.step(*same, raft::in::SnapInstalled{.meta = meta, .ok = result.has_value()});
  };
  log::info("raft.snapshot_install", "shard={} index={} from={}", shard.value(), raft::raw(meta.index),
            topology_.label_of(wanted.from));
  // The sender is known, since its message has just been accepted.
  download(shard, meta, topology_.peer_of(wanted.from).value(), [this, shard, id, meta, done](Result<Import> rows) {
    if (!rows) return done(std::unexpected(rows.error()));
    Replica* same = replicas_.find(shard, id);
    if (!same) return context_.snapshots.forget(shard, meta.snap_id);
    replace_rows(*same, meta, std::move(*rows), install_rows(shard, meta), done);
  });
}

void CatchUp::replace_rows(Replica& replica, const raft::SnapMeta& meta, Import rows, kv::Batch log_changes,
                           Done done) {
  if (std::exchange(replica.replacing, true)) {
    context_.snapshots.forget(replica.shard, meta.snap_id);
    return done(fail(Code::kConflict, "another snapshot is being installed"));
  }
  const auto job = std::make_shared<Replacement>(
      Replacement{replica.shard, replica.alive, meta, std::move(rows), std::move(log_changes), std::move(done)});
  // Pass through both queues, so that the commit follows all earlier applies and log writes.
  replicas_.submit();
  context_.applier.run([this, job] {
    context_.log.run([this, job] {
      job->result = commit(*job);
      job->rows.reset();
      context_.snapshots.forget(job->shard, job->meta.snap_id);
      const auto report = [this, job] { context_.post([this, job] { finish(*job); }); };
      if (job->result) return context_.applier.restore(job->shard, report);
      log::warn("raft.snapshot_failed", "shard={} error=\"{}\"", job->shard.value(), job->result.error().to_string());
      report();
    });
  });
}

/// On the log writer's thread.
Result<> CatchUp::commit(Replacement& replacement) {
  if (!*replacement.alive) return fail(Code::kCancelled, "the replica was removed");
  const raft::Index applied = context_.applier.applied(replacement.shard);
  if (applied >= replacement.meta.index)
    return fail(Code::kConflict, "the shard has already applied index {}", raft::raw(applied));
  if (mutant(Mutant::kInstallInTwoSteps)) {
    KR_CHECK(replacement.rows->commit({}));
    return context_.store.write(replacement.log_changes, kv::Durability::kSynced);
  }
  return replacement.rows->commit(replacement.log_changes);
}

void CatchUp::finish(Replacement& replacement) {
  if (*replacement.alive) {
    Replica& replica = *replicas_.find(replacement.shard);
    replica.replacing = false;
    if (replacement.result) {
      replica.applied = std::max(replica.applied, replacement.meta.index);
      hooks_.replaced(replica);
    }
  }
  replacement.done(replacement.result);
}

}  // namespace kraken::group
