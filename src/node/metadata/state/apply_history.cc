// Tag history. The newest entry is part of the tag's own row, so creating a tag or pushing its digest again writes no
// further row. A move or delete copies the old value into a ring of kTagHistoryMax slots, which needs no trimming.
//
// The tag's row holds the position in the ring. A delete removes that row, so its value waits in a slot of its own,
// where a later tag of the same name finds the position with a point read instead of a scan.

#include <algorithm>

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {
namespace {

constexpr std::uint8_t kDeletedSlot = history_slot(0);

/// Appends the rows that `values` lacks, except those that only reflect a backend.
void merge_history(std::vector<TagHistoryRow>& values, std::vector<TagHistoryRow> own) {
  std::ranges::sort(own, {}, &TagHistoryRow::sequence);
  for (TagHistoryRow& row : own) {
    const bool is_deleted_here = row.deletion && row.deletion->action != TagAction::kImport;
    const auto same = std::ranges::find_if(
        values, [&](const TagHistoryRow& value) { return value.digest == row.digest && value.change == row.change; });
    if (same != values.end()) {
      if (row.deletion) *same = std::move(row);
    } else if (row.change.action != TagAction::kImport || is_deleted_here) {
      values.push_back(std::move(row));
    }
  }
}

}  // namespace

TagMove Applier::record_move(const Repository& repository, const TagName& tag, const std::optional<TagRow>& old,
                             const Digest& manifest, const TagChange& change) {
  const bool has_history = old && old->move.is_recorded();
  if (!change.is_recorded() && !has_history) return {};  // an entry without a change starts no history
  if (old && old->digest == manifest) return old->last_move();
  return {.change = change, .revision = at_.index, .archived = old ? archive(repository, tag, *old, std::nullopt) : 0};
}

std::uint64_t Applier::archive(const Repository& repository, const TagName& tag, const TagRow& row,
                               std::optional<TagChange> deletion) {
  TagMove last = row.last_move();
  if (last.archived == 0) {
    if (const auto deleted = get(kTagHistory, {repository, tag, kDeletedSlot})) {
      last.archived = deleted->sequence;
      erase(kTagHistory, {repository, tag, kDeletedSlot});
      put(kTagHistory, {repository, tag, history_slot(deleted->sequence)}, *deleted);
    }
  }
  const TagHistoryRow entry{.sequence = last.archived + 1,
                            .digest = row.digest,
                            .revision = last.revision,
                            .change = std::move(last.change),
                            .ended = at_.now,
                            .end_revision = at_.index,
                            .deletion = std::move(deletion)};
  if (entry.deletion && entry.sequence > kTagHistoryMax)
    erase(kTagHistory, {repository, tag, history_slot(entry.sequence)});
  put(kTagHistory, {repository, tag, entry.deletion ? kDeletedSlot : history_slot(entry.sequence)}, entry);
  return entry.sequence;
}

void Applier::on(const PrependHistory& command) {
  if (!check_tags({command.tag}, {})) return;
  if (command.values.size() > kTagHistoryMax + 1) return malformed("too many values");
  std::vector<TagHistoryRow> values = command.values, own;
  for (const std::uint8_t slot : last_parts(range(kTagHistory, command.repository, command.tag))) {
    own.push_back(*get(kTagHistory, {command.repository, command.tag, slot}));
    erase(kTagHistory, {command.repository, command.tag, slot});
  }
  merge_history(values, std::move(own));

  auto current = live_tag(command.repository, command.tag);
  if (current) {
    current->move = current->last_move();
    if (!values.empty() && !values.back().deletion && values.back().digest == current->digest) {
      current->move.change = values.back().change;
      values.pop_back();
    }
    current->move.archived = std::min<std::uint64_t>(values.size(), kTagHistoryMax);
    put(kTags, {command.repository, command.tag}, *current);
  }
  if (values.size() > kTagHistoryMax) values.erase(values.begin(), values.end() - kTagHistoryMax);
  for (std::uint64_t sequence = 0; TagHistoryRow& value : values) {
    value.sequence = ++sequence;
    value.ended = at_.now;
    const std::uint8_t slot = !current && sequence == values.size() ? kDeletedSlot : history_slot(sequence);
    put(kTagHistory, {command.repository, command.tag, slot}, value);
  }
}

void Applier::on(const ExpireHistory& command) {
  auto rest = range(kTagHistory);
  const std::size_t prefix_bytes = rest.from.size();
  rest.from += command.from;
  const auto page = readable(rows_.keys(rest, kHistoryScanMax));
  for (const auto& [repository, tag, slot] : page) {
    if (at_.now - get(kTagHistory, {repository, tag, slot})->ended < command.keep) continue;
    erase(kTagHistory, {repository, tag, slot});
    ++out_.removed;
  }
  if (page.size() < kHistoryScanMax) return;
  const auto& [repository, tag, slot] = page.back();
  out_.detail = kTagHistory.key(at_.shard, {repository, tag, slot}).substr(prefix_bytes) + '\0';
}

}  // namespace kraken::metadata::state
