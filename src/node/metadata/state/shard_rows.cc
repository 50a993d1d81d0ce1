#include "src/node/metadata/state/shard_rows.h"

namespace kraken::metadata::state {

Result<bool> ShardRows::any(const KeyRange& range) const {
  bool found = false;
  KR_CHECK(scan_bytes(range, [&found](std::string_view, std::string_view) {
    found = true;
    return false;
  }));
  return found;
}

Result<> ShardRows::scan_bytes(const KeyRange& range, const EachRow& each) const {
  Result<bool> more = true;
  const auto scanned = view_.scan(range.family, range.from, range.to, false, [&](auto key, auto value) {
    more = each(key, value);
    return more.value_or(false);
  });
  if (!scanned) return std::unexpected(in_row(range.family, range.from, scanned.error()));
  KR_CHECK(more);
  return {};
}

Result<std::optional<std::string>> ShardRows::bytes_at(kv::Family family, std::string_view key) const {
  auto bytes = view_.get(family, key);
  if (!bytes) return std::unexpected(in_row(family, key, bytes.error()));
  return bytes;
}

}  // namespace kraken::metadata::state
