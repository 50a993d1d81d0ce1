#pragma once
// Rows of one shard and family as a node asks another for them, whose disk has lost them: the body and the answer of
// Request::Kind::kRows. Format: docs/formats/node_frames.md. Threads: pure functions.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/group/log_store.h"
#include "storage/kv/keys.h"
#include "storage/kv/view.h"

namespace kraken::group {

/// [from, to), within one shard.
struct RowRange {
  ShardId shard;
  kv::Family family{};
  std::string from, to;
  friend bool operator==(const RowRange&, const RowRange&) = default;
};

/// The first key behind the shard's.
inline std::string end_of(ShardId shard) {
  return kv::shard_prefix(ShardId{static_cast<std::uint16_t>(shard.value() + 1)});
}

/// All rows of [from, until) of a range, as they are at `index`.
struct RangeRows {
  raft::Index index{};
  StateDigest digest{};  // of the shard, there
  std::string until;
  std::vector<std::pair<std::string, std::string>> rows;
};
inline constexpr std::size_t kRangeBytes = std::size_t{1} << 20;  // an answer ends with the row that makes it larger

std::string encode(const RowRange& range);
/// kProtocol for what makes no sense.
Result<RowRange> decode_row_range(ShardId shard, std::string_view bytes);
std::string encode(const RangeRows& rows);
Result<RangeRows> decode_range_rows(const RowRange& asked, std::string_view bytes);

/// kNotFound if there is no such shard in `view`.
Result<RangeRows> read_range(const kv::View& view, const RowRange& range);

}  // namespace kraken::group
