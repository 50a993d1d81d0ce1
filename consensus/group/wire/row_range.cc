#include "consensus/group/wire/row_range.h"

#include "src/base/codec.h"

namespace kraken::group {

std::string encode(const RowRange& range) {
  Writer out;
  out.u8(static_cast<std::uint8_t>(range.family)).bytes(range.from).bytes(range.to);
  return std::move(out).take();
}

Result<RowRange> decode_row_range(ShardId shard, std::string_view bytes) {
  Reader in(bytes);
  const std::uint8_t family = in.u8();
  RowRange range{.shard = shard, .family = {}, .from = std::string(in.bytes()), .to = std::string(in.bytes())};
  KR_CHECK(in.finish("row range"));
  if (family == 0 || family >= kv::kFamilies || range.from < kv::shard_prefix(shard) || range.to > end_of(shard) ||
      range.from >= range.to)
    return fail(Code::kProtocol, "row range: invalid range");
  range.family = kv::family_at(family);
  return range;
}

std::string encode(const RangeRows& rows) {
  Writer out;
  out.u64(raft::raw(rows.index)).u64(rows.digest.high).u64(rows.digest.low).bytes(rows.until);
  for (const auto& [key, value] : rows.rows) out.bytes(key).bytes(value);
  return std::move(out).take();
}

Result<RangeRows> decode_range_rows(const RowRange& asked, std::string_view bytes) {
  Reader in(bytes);
  RangeRows rows{.index = raft::Index{in.u64()},
                 .digest = {.high = in.u64(), .low = in.u64()},
                 .until = std::string(in.bytes()),
                 .rows = {}};
  while (in.ok() && !in.empty()) {
    const std::string_view key = in.bytes();
    const std::string_view value = in.bytes();
    if (key < asked.from || key >= rows.until || (!rows.rows.empty() && key <= rows.rows.back().first))
      return fail(Code::kProtocol, "rows of a range: not in order");
    rows.rows.emplace_back(key, value);
  }
  if (!in.ok() || rows.until <= asked.from || rows.until > asked.to)
    return fail(Code::kProtocol, "rows of a range: malformed");
  return rows;
}

Result<RangeRows> read_range(const kv::View& view, const RowRange& range) {
  KR_TRY(const AppliedState applied, load_applied(view, range.shard));
  if (applied.index == raft::Index{}) return fail(Code::kNotFound, "shard {} is not on this node", range.shard.value());
  RangeRows rows{.index = applied.index, .digest = applied.digest, .until = range.to, .rows = {}};
  std::size_t bytes = 0;
  KR_CHECK(view.scan(range.family, range.from, range.to, false, [&](std::string_view key, std::string_view value) {
    if (bytes >= kRangeBytes) {
      rows.until = key;
      return false;
    }
    bytes += key.size() + value.size();
    rows.rows.emplace_back(key, value);
    return true;
  }));
  return rows;
}

}  // namespace kraken::group
