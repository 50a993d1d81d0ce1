#include "consensus/group/storage/row_journal.h"

#include <algorithm>
#include <cstring>

#include "consensus/group/mutants.h"

namespace kraken::group {
namespace {

constexpr std::size_t kJournalChunkBytes = std::size_t{64} << 10;

template <class T>
void append_struct(const T& value, std::string& out) {
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

std::string_view take_bytes(std::string_view& in, std::size_t count) {
  const std::string_view taken = in.substr(0, count);
  in.remove_prefix(count);
  return taken;
}

template <class T>
T take_struct(std::string_view& in) {
  T value;
  std::memcpy(&value, take_bytes(in, sizeof value).data(), sizeof value);
  return value;
}

}  // namespace

void RowJournal::begin() { current_.clear(); }

void RowJournal::wrote(kv::Batch::Kind kind, kv::Family family, std::string_view key, std::string_view value) {
  append_struct(Change{kind, family, static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(value.size())},
                current_);
  current_.append(key).append(value);
}

void RowJournal::end(ShardId shard, const StateDigest& before, const StateDigest& after) {
  const std::size_t needed = sizeof(Entry) + current_.size();
  if (chunks_.empty() || chunks_.back().size() + needed > chunks_.back().capacity()) {
    chunks_.emplace_back().reserve(std::max(needed, kJournalChunkBytes - 1));
    bytes_ += chunks_.back().capacity();
  }
  append_struct(Entry{shard, before, after, current_.size()}, chunks_.back());
  chunks_.back() += current_;
}

void RowJournal::trim(std::size_t bytes) {
  for (; bytes_ > bytes; chunks_.pop_front()) bytes_ -= chunks_.front().capacity();
}

void RowJournal::replay(std::string_view changes, const RowRange& range, Rows& rows) {
  while (!changes.empty()) {
    const auto change = take_struct<Change>(changes);
    const std::string key(take_bytes(changes, change.key_bytes));
    const std::string_view value = take_bytes(changes, change.value_bytes);
    if (change.family != range.family) continue;
    switch (change.kind) {
      case kv::Batch::Kind::kPut:
        if (key >= range.from && key < range.to) rows[key] = value;
        break;
      case kv::Batch::Kind::kErase:
        rows.erase(key);
        break;
      case kv::Batch::Kind::kEraseRange:
        if (value.empty() || key < value)
          rows.erase(rows.lower_bound(key), value.empty() ? rows.end() : rows.lower_bound(value));
    }
  }
}

bool RowJournal::roll_forward(const RowRange& range, RangeRows& rows, const AppliedState& target) const {
  if (rows.index > target.index) return false;
  Rows result(rows.rows.begin(), rows.rows.end());
  StateDigest digest = rows.digest;
  // Following the digests skips entries that were applied twice, and stops at a snapshot or a divergence.
  for (std::string_view chunk : chunks_) {
    while (!chunk.empty() && digest != target.digest) {
      const auto entry = take_struct<Entry>(chunk);
      const std::string_view changes = take_bytes(chunk, entry.bytes);
      if (entry.shard != range.shard || entry.before != digest) continue;
      if (!mutant(Mutant::kRepairSkipsJournal)) replay(changes, range, result);
      digest = entry.after;
    }
  }
  if (digest != target.digest) return false;
  // This row is written once per batch, not by an entry.
  if (const auto applied = result.find(applied_key(range.shard));
      range.family == kv::Family::kSession && applied != result.end())
    applied->second = encode_applied(target);
  rows.index = target.index;
  rows.digest = digest;
  rows.rows.assign(result.begin(), result.end());
  return true;
}

}  // namespace kraken::group
