// Rows that this node's disk has lost while it runs (kv::Store::damaged): taken from another replica, range by range,
// and written anew. So replicas whose disks are damaged at different places mend each other.
//
// Rows may be exchanged between replicas that stand at the same index with the same digest, and between no others. Each
// goes on applying meanwhile, so that is tried until they meet, which they do as soon as the shard is quiet for a
// moment.

#include <algorithm>
#include <thread>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/engine.h"
#include "consensus/group/row_range.h"
#include "consensus/group/word.h"
#include "src/base/log.h"
#include "storage/kv/keys.h"

namespace kraken::group {
namespace {

constexpr std::uint32_t kRowsVersion = 2;                 // of binaries that know Request::Kind::kRows and kShard
constexpr Duration kLookAgain = std::chrono::seconds(5);  // after a gap that could not be filled
constexpr std::chrono::milliseconds kPause(20);
constexpr Duration kPatience = std::chrono::milliseconds(1500);  // for one answer
constexpr std::size_t kMeetings = 250;                           // tries to find a replica at the same index

/// A gap by shard.
std::vector<RowRange> parts_of(const kv::Gap& gap, std::uint16_t shards) {
  std::vector<RowRange> parts;
  std::string at = std::max(gap.from, kv::shard_prefix(ShardId{0}));
  for (ShardId shard = kv::shard_of_key(at); at < gap.to && shard.value() <= shards; shard = kv::shard_of_key(at)) {
    const std::string end = std::min(gap.to, end_of(shard));
    parts.push_back({.shard = shard, .family = gap.family, .from = at, .to = end});
    at = end;
  }
  return parts;
}

}  // namespace

/// Rows for a part of a gap.
struct Engine::Piece {
  RowRange range;
  RangeRows rows;
  bool fits = false;
};

bool Engine::may_answer(const CheckedView& rows) {
  if (rows.whole()) return true;
  post([this] { look_for_damage(); });
  return hashstate_size_ == 1;  // nobody else has them: the answer says what is wrong
}

void Engine::look_for_damage() {
  const auto lost = [](const auto& group) { return group && group->lost; };
  if (stopped_ || mending_ || now_ < next_mend_ || (!store_.damaged() && !std::ranges::any_of(groups_, lost))) return;
  mending_ = mender_->post([this] { mend(); });
}

// ---- on the mender's thread ----

void Engine::mend() {
  const bool whole = take_lost_rows();
  Result<> mended;
  while (!closing_ && mended) {
    const std::optional<kv::Gap> gap = store_.find_gap();
    if (!gap) break;
    mended = fill(*gap);
    if (mended) mended = store_.drop_table(*gap);
    applier_->renew_view();
    if (mended) {
      counters().tables_mended.add();
      log::warn("store.mended", "family={} table={} Restored the corrupt rows from the other nodes",
                kv::name(gap->family), gap->table);
    } else if (!closing_) {
      counters().mends_failed.add();
      log::error("store.not_mended",
                 "family={} table={} error=\"{}\" Other nodes serve these rows. The repair will be retried; if the "
                 "error persists, stop this node, move its metadata directory aside and start it with --replace",
                 kv::name(gap->family), gap->table, mended.error().to_string());
    }
  }
  post([this, again = !mended || !whole] {
    mending_ = false;
    next_mend_ = again ? now_ + kLookAgain : now_;
  });
}

/// All of the gap at once: RocksDB goes around a damaged block only where one erased range covers it.
Result<> Engine::fill(const kv::Gap& gap) {
  std::vector<RowRange> missing = parts_of(gap, options_.shards);
  std::vector<Piece> pieces;
  Result<> filled;
  for (std::size_t turn = 0; turn < kMeetings && !closing_; ++turn) {
    filled = {};
    while (filled && !missing.empty()) filled = take_piece(missing, pieces, turn);
    if (filled) filled = write_pieces(gap, missing, pieces);
    if (filled) return {};
    std::this_thread::sleep_for(kPause);
  }
  return filled;
}

/// Some of the last range that is missing, from whoever's turn it is.
Result<> Engine::take_piece(std::vector<RowRange>& missing, std::vector<Piece>& pieces, std::size_t turn) {
  RowRange& range = missing.back();
  Piece piece{.range = range, .rows = {.index = {}, .digest = {}, .until = range.to, .rows = {}}};
  const auto answer =
      ask_replica({.kind = Request::Kind::kRows, .shard = range.shard, .stamp = {}, .body = encode(range)}, turn);
  if (answer) {
    KR_TRY(piece.rows, decode_range_rows(range, answer->body));
  } else if (answer.error().code != Code::kNotFound) {
    return std::unexpected(answer.error());
  }
  piece.range.to = piece.rows.until;
  range.from = piece.rows.until;
  if (range.from == range.to) missing.pop_back();
  pieces.push_back(std::move(piece));
  return {};
}

/// If each is of the index at which its shard stands here; the others are missing again.
Result<> Engine::write_pieces(const kv::Gap& gap, std::vector<RowRange>& missing, std::vector<Piece>& pieces) {
  const auto word = std::make_shared<Word<std::string>>();
  const auto shared = std::make_shared<std::vector<Piece>>(std::exchange(pieces, {}));
  // Nothing is applied meanwhile, and the store has what was. The rows are the same as before the damage, so what was
  // made of them (sessions, what the state machine told others) stays right.
  applier_->run([this, gap, shared, word] {
    kv::Batch batch;
    batch.erase_range(gap.family, gap.from, gap.to);
    bool all = true;
    for (Piece& piece : *shared) {
      const auto [index, digest] = applier_->digest(piece.range.shard);
      piece.fits =
          index == piece.rows.index && (index == raft::Index{} || (digest.known() && digest == piece.rows.digest));
      all = all && piece.fits;
      for (const auto& [key, value] : piece.rows.rows) batch.put(gap.family, key, value);
    }
    if (!all)
      return word->say(fail(Code::kConflict, "no other replica has the same applied index and state as this one"));
    const auto written = store_.write(batch, kv::Durability::kSynced);
    word->say(written ? Result<std::string>() : std::unexpected(written.error()));
  });
  const auto written = word->await(kPatience, closing_);
  if (written) return {};
  if (written.error().code != Code::kConflict) {
    missing = parts_of(gap, options_.shards);  // what became of it is not known
    return std::unexpected(written.error());
  }
  for (Piece& piece : *shared) {
    if (piece.fits) {
      pieces.push_back(std::move(piece));
    } else {
      missing.push_back(std::move(piece.range));
    }
  }
  return std::unexpected(written.error());
}

/// Another replica of the shard, each in its turn. kNotFound if this node has none, so that nothing is missing.
Result<Engine::Given> Engine::ask_replica(Request request, std::size_t turn) {
  const auto word = std::make_shared<Word<std::string>>();
  const auto asked = std::make_shared<std::size_t>(kNobody);
  const auto ask = [this, turn, word, asked, request = std::move(request)]() mutable {
    const Group* group = group_of(request.shard);
    if (!group) return word->say(fail(Code::kNotFound, "this node has no replica of the shard"));
    std::vector<std::size_t> peers;
    for (const raft::ReplicaId replica : replicas_of(*group))
      if (const auto peer = peer_of(replica);
          peer && *peer != self_ && answers(*peer) && known_by(*peer) >= kRowsVersion)
        peers.push_back(*peer);
    if (peers.empty())
      return word->say(fail(Code::kUnavailable, "shard {}: no other replica that could supply the rows is reachable",
                            request.shard.value()));
    std::erase_if(rows_asked_, [](const auto& one) { return one.second.expired(); });
    request.id = next_id_++;
    rows_asked_.emplace(request.id, word);
    *asked = peers[turn % peers.size()];
    dispatch(*asked, std::move(request));
    schedule_turn();
  };
  if (!post(ask)) return fail(Code::kCancelled, "this node is stopping");
  KR_TRY(std::string body, word->await(kPatience, closing_));
  return Given{.peer = *asked, .body = std::move(body)};
}

// ---- on the loop ----

bool Engine::rows_answered(const Reply& reply) {
  const auto found = rows_asked_.find(reply.id);
  if (found == rows_asked_.end()) return false;
  if (const auto word = found->second.lock())
    word->say(reply.outcome == Reply::Outcome::kDone
                  ? Result<std::string>(reply.result)
                  : fail(Code::kUnavailable, "the other replica cannot supply the rows either"));
  rows_asked_.erase(found);
  return true;
}

void Engine::serve_rows(Origin origin, const Request& request) {
  const auto range = decode_row_range(request.shard, request.body);
  if (!range) return answer(origin, {.outcome = Reply::Outcome::kNotReplica});
  const bool queued = readers_->post([this, origin, range = *range] {
    Reply reply{.outcome = Reply::Outcome::kNotReplica};
    const std::uint32_t life = local(range.shard);
    const auto rows = read_range(*applier_->view(), range);
    if (rows && life != 0 && life == local(range.shard)) {
      reply.outcome = Reply::Outcome::kDone;
      reply.result = encode(*rows);
    }
    post([this, origin, reply = std::move(reply)]() mutable { answer(origin, std::move(reply)); });
  });
  if (!queued) answer(origin, {.outcome = Reply::Outcome::kOverloaded});
}

/// Who is asked for what this replica cannot read: the others, each in its turn; this node again if there are none.
std::size_t Engine::other_replica(ShardId shard, std::size_t turn) const {
  const Group* group = group_of(shard);
  if (!group) return self_;
  std::vector<std::size_t> others;
  for (const raft::ReplicaId replica : replicas_of(*group))
    if (const auto peer = peer_of(replica); peer && *peer != self_ && answers(*peer)) others.push_back(*peer);
  return others.empty() ? self_ : others[turn % others.size()];
}

}  // namespace kraken::group
