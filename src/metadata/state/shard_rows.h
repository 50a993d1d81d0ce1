#pragma once
// Typed reads of one shard, for queries and for the conditions that commands share with them.

#include "src/metadata/state/keys.h"
#include "storage/kv/view.h"

namespace kraken::metadata::state {

class ShardRows {
 public:
  ShardRows(kv::ShardId shard, const kv::View& rows, Duration now) : shard_(shard), rows_(rows), now_(now) {}

 protected:
  using Family = kv::Family;
  // An answer stays well below a frame between nodes.
  static constexpr std::size_t kPageBytesMax = 2U << 20;

  template <class Row>
  Result<std::optional<Row>> read(Family family, const std::string& key) const {
    KR_TRY(const auto bytes, rows_.get(family, key));
    if (!bytes) return std::optional<Row>();
    KR_TRY(Row row, decode<Row>(*bytes));
    return std::optional<Row>(std::move(row));
  }

  // Calls each(key, row) until it gives false; a row or key that cannot be read ends the scan with an error.
  template <class Row, class Each>
  Result<> each_row(Family family, const std::string& from, const std::string& to, Each each) const {
    Result<> outcome;
    KR_CHECK(rows_.scan(family, from, to, false, [&](std::string_view key, std::string_view value) {
      auto row = decode<Row>(value);
      if (!row) {
        outcome = std::unexpected(std::move(row).error());
        return false;
      }
      Result<bool> more = each(key, *std::move(row));
      if (!more) outcome = std::unexpected(more.error());
      return more.value_or(false);
    }));
    return outcome;
  }

  Result<bool> any(Family family, const keys::Range& range) const {
    bool found = false;
    KR_CHECK(rows_.scan(family, range.from, range.to, false, [&found](std::string_view, std::string_view) {
      found = true;
      return false;
    }));
    return found;
  }

  template <class Parts>
  static Result<Parts> parsed(std::optional<Parts> parts, std::string_view what) {
    if (!parts) return fail(Code::kCorrupt, "{} key", what);
    return *std::move(parts);
  }

  kv::ShardId shard_;
  const kv::View& rows_;
  Duration now_;
};

}  // namespace kraken::metadata::state
