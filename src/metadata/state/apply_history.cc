// Tag history. The newest entry is part of the tag's own row, so creating a tag or pushing its digest again writes no
// further row. A move or delete copies the old value into a ring of kTagHistoryMax slots, which needs no trimming.
//
// The tag's row holds the position in the ring. A delete removes that row, so its value waits in a slot of its own,
// where a later tag of the same name finds the position with a point read instead of a scan.

#include "src/metadata/state/applier.h"

namespace kraken::metadata::state {

using kv::Family;

TagMove Applier::record_move(const Repository& repository, const TagName& tag, const std::optional<TagRow>& old,
                             const Digest& manifest, const TagChange& change) {
  const bool has_history = old && old->move.is_recorded();
  if (!change.is_recorded() && !has_history) return {};  // writes what a version 2 replica writes
  if (old && old->digest == manifest) return old->last_move();
  return {.change = change, .revision = at_.index, .archived = old ? archive(repository, tag, *old, std::nullopt) : 0};
}

std::uint64_t Applier::archive(const Repository& repository, const TagName& tag, const TagRow& row,
                               std::optional<TagChange> deletion) {
  TagMove last = row.last_move();
  constexpr std::uint64_t kDeletedSlot = 0;
  const auto slot = [&](std::uint64_t sequence) { return keys::tag_history(at_.shard, repository, tag, sequence); };
  if (last.archived == 0) {
    if (const auto deleted = read<TagHistoryRow>(Family::kTag, slot(kDeletedSlot))) {
      last.archived = deleted->sequence;
      rows_.erase(Family::kTag, slot(kDeletedSlot));
      rows_.put(Family::kTag, slot(deleted->sequence), encode(*deleted));
    }
  }
  const TagHistoryRow entry{.sequence = last.archived + 1,
                            .digest = row.digest,
                            .revision = last.revision,
                            .change = std::move(last.change),
                            .ended = at_.now,
                            .end_revision = at_.index,
                            .deletion = std::move(deletion)};
  if (entry.deletion && entry.sequence > kTagHistoryMax) rows_.erase(Family::kTag, slot(entry.sequence));
  rows_.put(Family::kTag, slot(entry.deletion ? kDeletedSlot : entry.sequence), encode(entry));
  return entry.sequence;
}

void Applier::on(const ExpireHistory& command) {
  keys::Range range = keys::tag_history(at_.shard);
  range.from += command.from;
  const std::vector<std::string> page = keys_in(Family::kTag, range, kHistoryScanMax);
  for (const std::string& key : page) {
    if (at_.now - read<TagHistoryRow>(Family::kTag, key)->ended < command.keep) continue;
    rows_.erase(Family::kTag, key);
    ++out_.removed;
  }
  if (page.size() == kHistoryScanMax) out_.detail = page.back().substr(range.from.size() - command.from.size()) + '\0';
}

}  // namespace kraken::metadata::state
