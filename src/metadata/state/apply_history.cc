// Tag history. The newest entry is part of the tag's own row, so creating a tag or pushing its digest again writes no
// further row. A move or delete copies the old value into a ring of kTagHistoryMax slots, which needs no trimming.

#include <algorithm>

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
  if (last.archived == 0) {  // a deleted tag of the same name may have left rows
    for (const std::string& key : keys_in(Family::kTag, keys::tag_history(at_.shard, repository, tag)))
      last.archived = std::max(last.archived, read<TagHistoryRow>(Family::kTag, key)->sequence);
  }
  const TagHistoryRow entry{.sequence = last.archived + 1,
                            .digest = row.digest,
                            .revision = last.revision,
                            .change = std::move(last.change),
                            .ended = at_.now,
                            .end_revision = at_.index,
                            .deletion = std::move(deletion)};
  rows_.put(Family::kTag, keys::tag_history(at_.shard, repository, tag, entry.sequence), encode(entry));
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
