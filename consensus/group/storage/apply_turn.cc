#include "consensus/group/storage/apply_turn.h"

#include "consensus/group/mutants.h"

namespace kraken::group {

Result<std::optional<Answer>> ApplyTurn::apply(ShardId shard, const raft::Entry& entry) {
  AppliedState& at = progress_.at(shard);
  if (entry.index != at.index + 1)
    return fail(Code::kInternal, "log entry {} is out of sequence after entry {}", raft::raw(entry.index), raft::raw(at.index));
  const AppliedState before = at;
  at.index = entry.index;
  at.term = entry.term;
  step_.begin(at.digest, entry.index, entry.term);
  if (journal_) journal_->begin();
  rows_.watch(this);
  auto answer = execute(shard, entry, at);
  rows_.watch(nullptr);
  at.digest = step_.end(at.now);
  if (journal_ && answer) journal_->end(shard, before.digest, at.digest);
  if (mutant(Mutant::kSkipsNewerEntry) && !answer && answer.error().code == Code::kUnsupported) return std::nullopt;
  if (!answer && answer.error().code == Code::kUnsupported) at = before;  // found before anything was written
  return answer;
}

Result<std::optional<Answer>> ApplyTurn::execute(ShardId shard, const raft::Entry& entry, AppliedState& at) {
  if (entry.kind != raft::Kind::kData) return std::nullopt;
  KR_TRY(const Envelope envelope, decode_envelope(entry.data ? std::string_view(*entry.data) : std::string_view()));
  if (std::string what = machine_.unknown(shard, envelope.command); !what.empty()) return fail(Code::kUnsupported, "{}", what);
  at.now += envelope.advance;
  const ApplyContext context{.shard = shard, .index = raft::raw(entry.index), .term = raft::raw(entry.term), .now = at.now};
  Sessions::Check check = sessions_.check(context, envelope, rows_);
  if (check.fresh) {
    try {
      check.answer.result = machine_.apply(context, envelope.command, rows_);
    } catch (const kv::Unreadable& row) {
      return fail(Code::kIo, "{}", row.why.detail);
    }
    sessions_.executed(context, envelope.stamp, check.answer.result, rows_);
  }
  return std::move(check.answer);
}

void ApplyTurn::wrote(kv::Batch::Kind kind, kv::Family family, std::string_view key, std::string_view value) {
  step_.wrote(kind, family, key, value);
  if (journal_) journal_->wrote(kind, family, key, value);
}

kv::Batch ApplyTurn::take_batch() {
  for (const auto& [shard, at] : progress_)
    if (!mutant(Mutant::kAppliedNotInBatch) || raft::raw(at.index) % 2 == 0)
      rows_.put(kv::Family::kSession, applied_key(shard), encode_applied(at));
  progress_.clear();
  return rows_.take_batch();
}

}  // namespace kraken::group
