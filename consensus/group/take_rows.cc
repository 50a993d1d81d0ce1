// Rows that apply needs and cannot read. To go on without them would make this replica differ from the others, so it
// applies nothing more of the shard and does not serve it, but votes and keeps the log. Then all rows of the shard are
// taken from another replica, as they are there. What that one has applied is committed, so the log here comes to the
// same place; there the rows replace this replica's in one step, and apply goes on behind them.

#include <algorithm>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/engine.h"
#include "consensus/group/word.h"
#include "src/base/fatal.h"
#include "src/base/log.h"
#include "src/base/rng.h"

namespace kraken::group {
namespace {

constexpr Duration kPatience = std::chrono::seconds(10);      // until the log here has come as far
constexpr Duration kRowsPatience = std::chrono::minutes(10);  // for all rows of a shard

}  // namespace

// ---- on the loop ----

void Engine::lose_rows(Group& group, const std::string& why) {
  if (group.lost) return;
  if (replicas_of(group).size() == 1)
    end_process("raft.apply_failed",
                fmt::format("shard={} error=\"{}\" No other replica has these rows", group.shard.value(), why));
  group.lost = group.odd = true;
  group.fenced = fmt::format("a row is unreadable ({}), so the shard is being restored from another node", why);
  log::error("raft.rows_lost", "shard={} index={} This replica does not serve the shard: {}", group.shard.value(),
             raft::raw(group.applied) + 1, group.fenced);
  abort_proposals(group);
  close_fence(group);
  look_for_damage();
}

/// What this replica proposed as leader and will not see applied soon: whoever waits asks the next leader.
void Engine::abort_proposals(Group& group) {
  for (const Group::InFlight& mine : std::exchange(group.in_flight, {})) {
    const auto ticket = proposal_tickets_.find(mine.ticket);
    if (ticket == proposal_tickets_.end()) continue;
    answer(ticket->second, {.outcome = Reply::Outcome::kAborted});
    proposal_tickets_.erase(ticket);
  }
}

/// The rows as they are here, for a replica that has lost some of its own.
void Engine::serve_shard(Origin origin, const Group& group) {
  applier_->flush();
  auto view = store_.snapshot();
  const auto applied = load_applied(*view, group.shard);
  if (!applied || !is_local(group.shard) || applied->index + 1 < group.first)
    return answer(origin, {.outcome = Reply::Outcome::kNotReplica});
  const raft::SnapMeta meta{.index = applied->index,
                            .term = applied->term,
                            .conf = group.core.conf_at(applied->index),
                            .snap_id = random_seed() | 1};
  snapshots_->offer(group.shard, meta, std::move(view));
  lent_.push_back(meta.snap_id);
  answer(origin, {.outcome = Reply::Outcome::kDone, .result = encode_snap_meta(group.shard, meta)});
}

void Engine::withdraw_lent() {
  std::erase_if(lent_, [this](std::uint64_t snap_id) {
    if (snapshots_->idle(snap_id) < options_.timings.snapshot) return false;
    snapshots_->withdraw(snap_id);
    return true;
  });
}

void Engine::rows_taken(ShardId shard, raft::Index index) {
  Group* group = group_of(shard);
  if (!group || stopped_) return;
  group->lost = false;
  rows_are_anothers(*group, index, "its rows were restored from another replica");
  step(*group, raft::in::Applied{index});
  schedule_turn();
}

// ---- on the mender's thread ----

std::vector<ShardId> Engine::lost_shards() {
  const auto word = std::make_shared<Word<std::vector<ShardId>>>();
  post([this, word] {
    std::vector<ShardId> lost;
    for (const auto& group : groups_)
      if (group && group->lost) lost.push_back(group->shard);
    word->say(std::move(lost));
  });
  return word->await(kPatience, closing_).value_or(std::vector<ShardId>());
}

/// False if some are still missing.
bool Engine::take_lost_rows() {
  bool all = true;
  for (const ShardId shard : lost_shards()) {
    Result<> taken = fail(Code::kUnavailable, "no other replica");
    for (std::size_t turn = 0; !taken && turn < hashstate_size_ && !closing_; ++turn) taken = take_shard(shard, turn);
    if (taken) {
      counters().rows_taken.add();
    } else if (!closing_) {
      log::error("raft.rows_not_taken",
                 "shard={} error=\"{}\" Other nodes serve the shard. The restore will be retried; if the error "
                 "persists, stop this node, move its metadata directory aside and start it with --replace",
                 shard.value(), taken.error().to_string());
    }
    all = all && taken;
  }
  return all;
}

Result<> Engine::take_shard(ShardId shard, std::size_t turn) {
  KR_TRY(const Given offer,
         ask_replica({.kind = Request::Kind::kShard, .shard = shard, .stamp = {}, .body = {}}, turn));
  KR_TRY(const raft::SnapMeta meta, decode_snap_meta(shard, offer.body));
  const auto rows = std::make_shared<Word<std::unique_ptr<kv::ShardImport>>>();
  post([this, shard, meta, rows, peer = offer.peer] {
    snapshots_->fetch({.shard = shard,
                       .meta = meta,
                       .from = transport_->address(peer),
                       .hello = hello(peer, Hello::Purpose::kSnapshot)},
                      [rows](auto received) { rows->say(std::move(received)); });
  });
  KR_TRY(std::unique_ptr<kv::ShardImport> import, rows->await(kRowsPatience, closing_));
  KR_CHECK(wait_for_log(shard, meta.index));
  const auto done = std::make_shared<Word<bool>>();
  post([this, shard, meta, done, import = std::move(import)]() mutable {
    const Group* group = group_of(shard);
    if (!group || !group->lost) return done->say(fail(Code::kCancelled, "the replica was removed"));
    replace_rows(*group, meta, std::move(import), kv::Batch(), [this, shard, meta, done](Result<> replaced) {
      if (replaced) post([this, shard, meta] { rows_taken(shard, meta.index); });
      done->say(replaced ? Result<bool>(true) : std::unexpected(std::move(replaced).error()));
    });
  });
  KR_TRY(const bool replaced, done->await(kRowsPatience, closing_));
  return replaced ? Result<>() : fail(Code::kUnavailable, "the rows were not replaced");
}

/// Until the log here is committed up to `index`, and was given to the disk.
Result<> Engine::wait_for_log(ShardId shard, raft::Index index) {
  constexpr Duration kPause = std::chrono::milliseconds(20);
  for (Duration waited{}; waited < kPatience && !closing_; waited += kPause) {
    const auto word = std::make_shared<Word<bool>>();
    post([this, shard, index, word] {
      const Group* group = group_of(shard);
      word->say(group && group->core.view().commit >= index);
    });
    // What a turn appends it gives to the writer at its end: before the next one begins.
    KR_TRY(const bool there, word->await(kPatience, closing_));
    if (there) return {};
    std::this_thread::sleep_for(kPause);
  }
  return fail(Code::kUnavailable, "the local log has not reached index {}", raft::raw(index));
}

}  // namespace kraken::group
