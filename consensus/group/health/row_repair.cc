#include "consensus/group/health/row_repair.h"

#include <algorithm>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "consensus/raft/quorum.h"
#include "src/base/backoff.h"
#include "src/base/fatal.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(20);
constexpr Duration kCommitTimeout = std::chrono::seconds(10);
constexpr Backoff kRoundBackoff{std::chrono::milliseconds(250), std::chrono::seconds(5)};
constexpr std::size_t kGapAttempts = 50;

std::vector<RowRange> split_by_shard(const kv::Gap& gap, std::uint16_t shards) {
  std::vector<RowRange> parts;
  std::string at = std::max(gap.from, kv::shard_prefix(ShardId{0}));
  for (ShardId shard = kv::shard_of_key(at); at < gap.to && shard.value() <= shards; shard = kv::shard_of_key(at)) {
    const std::string end = std::min(gap.to, end_of(shard));
    parts.push_back({.shard = shard, .family = gap.family, .from = at, .to = end});
    at = end;
  }
  return parts;
}

Error no_donor(ShardId shard) {
  return {Code::kUnavailable, fmt::format("shard {}: no reachable replica can supply the rows", shard.value())};
}

}  // namespace

void RowRepair::on_unreadable(Replica& replica, const std::string& why) {
  if (fences_.has(replica, Fences::kUnreadable)) return;
  if (raft::members(replica.core.conf()).size() == 1)
    end_process("raft.apply_failed",
                fmt::format("shard={} error=\"{}\" No other replica has these rows", replica.shard.value(), why));
  fences_.raise(replica, Fences::kUnreadable,
                fmt::format("a row is unreadable ({}), so the shard is being restored from another node", why));
  log::error("raft.rows_lost", "shard={} index={} This replica does not serve the shard: {}", replica.shard.value(),
             raft::raw(replica.applied) + 1, replica.fenced);
  check();
}

void RowRepair::check() {
  if (round_ || context_.now() < next_round_) return;
  std::vector<ShardId> shards;
  for (const Replica* replica : replicas_.all())
    if (fences_.has(*replica, Fences::kUnreadable)) shards.push_back(replica->shard);
  if (shards.empty() && !context_.store.damaged()) return;
  round_ = std::make_unique<Round>();
  round_->shards = std::move(shards);
  copy_shard();
}

Replica* RowRepair::stopped_replica(ShardId shard) const {
  Replica* replica = replicas_.find(shard);
  return replica && fences_.has(*replica, Fences::kUnreadable) ? replica : nullptr;
}

void RowRepair::copy_shard() {
  if (round_->shards.empty()) return find_gap();
  const ShardId shard = round_->shards.back();
  const Replica* replica = stopped_replica(shard);
  const auto candidates = replica ? replicas_.connected_peers(*replica) : std::vector<std::size_t>();
  if (candidates.empty()) return copy_ended(std::unexpected(no_donor(shard)));
  const std::size_t peer = candidates[round_->attempt % candidates.size()];
  router_.call(peer, {.kind = Request::Kind::kShard, .shard = shard, .stamp = {}, .body = {}}, kReplyTimeout,
               [this, shard, peer](const Reply& reply) {
                 if (reply.outcome != Reply::Outcome::kDone) return copy_ended(std::unexpected(no_donor(shard)));
                 const auto offered = decode_snap_meta(shard, reply.result);
                 if (!offered) return copy_ended(std::unexpected(offered.error()));
                 if (offered->index <= context_.applier.applied(shard))
                   return copy_ended(fail(Code::kConflict, "no other replica is ahead of this one"));
                 catch_up_.download(shard, *offered, peer, [this, meta = *offered](Result<CatchUp::Import> rows) {
                   if (!rows) return copy_ended(std::unexpected(rows.error()));
                   install_copy(meta, std::move(*rows), context_.now() + kCommitTimeout);
                 });
               });
}

/// The replica keeps its own log, which must first be committed as far as the copy goes.
void RowRepair::install_copy(const raft::SnapMeta& meta, CatchUp::Import rows, MonotonicTime deadline) {
  const ShardId shard = round_->shards.back();
  Replica* replica = stopped_replica(shard);
  if (!replica || context_.now() >= deadline) {
    context_.snapshots.forget(shard, meta.snap_id);
    return copy_ended(fail(Code::kUnavailable, "the local log has not reached index {}", raft::raw(meta.index)));
  }
  if (replica->core.view().commit < meta.index)
    return context_.after(kPollInterval, [this, meta, kept = std::move(rows), deadline]() mutable {
      install_copy(meta, std::move(kept), deadline);
    });
  catch_up_.replace_rows(*replica, meta, std::move(rows), {},
                         [this, shard, id = replica->core.self()](const Result<>& result) {
                           if (Replica* same = replicas_.find(shard, id)) replicas_.on_applied(*same, same->applied);
                           copy_ended(result);
                         });
}

void RowRepair::copy_ended(const Result<>& result) {
  const ShardId shard = round_->shards.back();
  if (result) {
    counters().rows_taken.add();
  } else if (const Replica* replica = stopped_replica(shard)) {
    if (++round_->attempt < replicas_.connected_peers(*replica).size()) return copy_shard();
    round_->failed = true;
    log::error("raft.rows_not_taken",
               "shard={} error=\"{}\" The restore will be retried; if the error persists and other nodes serve the "
               "shard, stop this node, move its metadata directory aside and start it with --replace",
               shard.value(), result.error().to_string());
  }
  round_->shards.pop_back();
  round_->attempt = 0;
  context_.post([this] { copy_shard(); });
}

void RowRepair::find_gap() {
  const bool queued = context_.workers.repair([this] {
    context_.post([this, gap = context_.store.find_gap()] {
      if (!gap) return finish_round();
      round_->gap = *gap;
      round_->missing = split_by_shard(*gap, context_.options.shards);
      round_->pieces.clear();
      round_->attempt = 0;
      fetch_piece();
    });
  });
  if (!queued) finish_round();
}

void RowRepair::fetch_piece() {
  if (round_->missing.empty()) return write_gap();
  const RowRange& range = round_->missing.back();
  const Replica* replica = replicas_.find(range.shard);
  if (!replica || raft::raw(replica->applied) == 0) return add_piece({.until = range.to, .rows = {}});
  const auto candidates = replicas_.connected_peers(*replica);
  if (candidates.empty()) return gap_failed(no_donor(range.shard));
  const Request request{.kind = Request::Kind::kRows, .shard = range.shard, .stamp = {}, .body = encode(range)};
  router_.call(candidates[round_->attempt % candidates.size()], request, kReplyTimeout,
               [this, range](const Reply& reply) {
                 if (reply.outcome != Reply::Outcome::kDone) return retry_gap(no_donor(range.shard));
                 auto rows = decode_range_rows(range, reply.result);
                 if (!rows) return retry_gap(rows.error());
                 add_piece(std::move(*rows));
               });
}

void RowRepair::add_piece(RangeRows rows) {
  RowRange& rest = round_->missing.back();
  RowRange covered = rest;
  covered.to = rest.from = rows.until;
  if (rest.from == rest.to) round_->missing.pop_back();
  round_->pieces.push_back({.range = std::move(covered), .rows = std::move(rows)});
  context_.post([this] { fetch_piece(); });
}

void RowRepair::write_gap() {
  // While the log writer replaces or deletes a shard's rows, the applier's index does not describe them.
  for (const Piece& piece : round_->pieces) {
    const Replica* replica = replicas_.find(piece.range.shard);
    if (replica ? replica->replacing : replicas_.destroying(piece.range.shard))
      return retry_gap({Code::kConflict, "the shard's rows are being replaced"});
  }
  context_.applier.run([this] {
    context_.post([this, written = write_pieces()] {
      if (written) return drop_table();
      std::erase_if(round_->pieces, [this](const Piece& piece) {
        // A running replica will soon reach the index of a donor that was ahead.
        const Replica* replica = replicas_.find(piece.range.shard);
        if (piece.usable || (replica && replica->fenced.empty() && piece.rows.index > replica->applied)) return false;
        round_->missing.push_back(piece.range);
        return true;
      });
      retry_gap(written.error());
    });
  });
}

/// On the apply thread. Writes the whole gap at once, because RocksDB skips a corrupt block only if a single range
/// deletion covers it.
Result<> RowRepair::write_pieces() {
  const kv::Gap& gap = round_->gap;
  kv::Batch batch;
  batch.erase_range(gap.family, gap.from, gap.to);
  bool complete = true;
  for (Piece& piece : round_->pieces) {
    piece.usable = context_.applier.roll_forward(piece.range, piece.rows);
    complete &= piece.usable;
    for (const auto& [key, value] : piece.rows.rows) batch.put(gap.family, key, value);
  }
  if (!complete) return fail(Code::kConflict, "no other replica is at a recent state of this one");
  return context_.store.write(batch, kv::Durability::kSynced);
}

void RowRepair::retry_gap(const Error& error) {
  if (++round_->attempt == kGapAttempts) return gap_failed(error);
  context_.after(kPollInterval, [this] { fetch_piece(); });
}

void RowRepair::drop_table() {
  const bool queued = context_.workers.repair([this] {
    const Result<> dropped = context_.store.drop_table(round_->gap);
    context_.applier.renew_view();
    context_.post([this, dropped] {
      if (!dropped) return gap_failed(dropped.error());
      round_->mended = true;
      counters().tables_mended.add();
      log::warn("store.mended", "family={} table={} Restored the corrupt rows from the other nodes",
                kv::name(round_->gap.family), round_->gap.table);
      find_gap();
    });
  });
  if (!queued) finish_round();
}

void RowRepair::gap_failed(const Error& error) {
  round_->failed = true;
  counters().mends_failed.add();
  log::error("store.not_mended",
             "family={} table={} error=\"{}\" The repair will be retried; if the error persists and other nodes serve "
             "these rows, stop this node, move its metadata directory aside and start it with --replace",
             kv::name(round_->gap.family), round_->gap.table, error.to_string());
  finish_round();
}

void RowRepair::finish_round() {
  for (const Replica* replica : replicas_.all()) {
    if (!fences_.has(*replica, Fences::kUnreadable) || replica->replacing || context_.store.damaged()) continue;
    if (round_->mended) counters().rows_taken.add();
    context_.applier.restore(replica->shard, [this, shard = replica->shard] {
      context_.post([this, shard] {
        if (Replica* stopped = stopped_replica(shard))
          fences_.lift(*stopped, {Fences::kUnreadable}, "its rows are readable again");
      });
    });
  }
  backoff_ = round_->failed ? kRoundBackoff.next(backoff_) : Duration::zero();
  next_round_ = context_.now() + backoff_;
  // The next round must not take a replica that is resuming for one that is stopped.
  context_.applier.run([this] { context_.post([this] { round_.reset(); }); });
}

/// A fenced replica may supply rows too: the receiver accepts them only if their digest is one that it has had itself.
void RowRepair::serve_rows(const Origin& origin, const Replica& replica, const Request& request) {
  const auto range = decode_row_range(request.shard, request.body);
  if (!range || (mutant(Mutant::kFencedWithholdsRows) && !replica.fenced.empty()))
    return router_.reply(origin, {.outcome = Reply::Outcome::kNotReplica});
  router_.reply_from_worker(origin, [this, range]() -> Reply {
    const auto rows = read_range(*context_.applier.view(), *range);
    if (!rows) return {.outcome = Reply::Outcome::kNotReplica};
    return {.outcome = Reply::Outcome::kDone, .result = encode(*rows)};
  });
}

void RowRepair::serve_shard(const Origin& origin, const Replica& replica) {
  const auto meta = replicas_.read_epoch(replica.shard) != 0 ? catch_up_.offer(replica) : std::nullopt;
  if (!meta) return router_.reply(origin, {.outcome = Reply::Outcome::kNotReplica});
  offers_.push_back(meta->snap_id);
  router_.reply(origin, {.outcome = Reply::Outcome::kDone, .result = encode_snap_meta(replica.shard, *meta)});
}

void RowRepair::withdraw_idle_offers() {
  std::erase_if(offers_, [this](std::uint64_t snap_id) {
    if (context_.snapshots.idle(snap_id) < context_.options.timings.snapshot) return false;
    context_.snapshots.withdraw(snap_id);
    return true;
  });
}

}  // namespace kraken::group
