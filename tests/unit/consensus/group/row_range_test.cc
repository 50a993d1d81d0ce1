// Rows that one replica gives another: the moment they are of travels with them.

#include "consensus/group/wire/row_range.h"

#include <gtest/gtest.h>

#include "storage/kv/memory/memory_store.h"

namespace kraken::group {
namespace {

constexpr ShardId kLastShard{255};  // the next one's prefix has another first byte

std::string key(std::string_view rest) { return kv::shard_prefix(kLastShard) + std::string(rest); }

class RowRanges : public ::testing::Test {
 protected:
  void put(kv::Family family, std::string name, std::string value) {
    kv::Batch batch;
    batch.put(family, std::move(name), std::move(value));
    ASSERT_TRUE(store_.write(batch, kv::Durability::kSynced));
  }
  kv::MemoryStore store_;
  const RowRange all_{
      .shard = kLastShard, .family = kv::Family::kTag, .from = kv::shard_prefix(kLastShard), .to = end_of(kLastShard)};
};

TEST_F(RowRanges, AreAskedForWithinOneShard) {
  EXPECT_EQ(decode_row_range(kLastShard, encode(all_)).value(), all_);
  EXPECT_FALSE(decode_row_range(ShardId{254}, encode(all_)));
  EXPECT_FALSE(decode_row_range(kLastShard, encode(all_) + "x"));
  RowRange odd = all_;
  odd.to = odd.from;
  EXPECT_FALSE(decode_row_range(kLastShard, encode(odd)));
  odd = all_;
  odd.family = kv::Family::kRaft;
  EXPECT_FALSE(decode_row_range(kLastShard, encode(odd))) << "each node's own";
}

TEST_F(RowRanges, ComeInPiecesWithIndexAndDigest) {
  EXPECT_EQ(read_range(store_, all_).error().code, Code::kNotFound);
  const AppliedState applied{
      .index = raft::Index{7}, .term = raft::Term{2}, .now = {}, .digest = {.high = 3, .low = 4}};
  put(kv::Family::kSession, applied_key(kLastShard), encode_applied(applied));
  for (const char* name : {"a", "b", "c"}) put(kv::Family::kTag, key(name), std::string(kRangeBytes / 2, 'x'));
  put(kv::Family::kTag, end_of(kLastShard), "another shard's");

  const RangeRows first = decode_range_rows(all_, encode(read_range(store_, all_).value())).value();
  EXPECT_EQ(first.index, applied.index);
  EXPECT_EQ(first.digest, applied.digest);
  ASSERT_EQ(first.rows.size(), 2U);
  EXPECT_EQ(first.until, key("c"));
  RowRange rest = all_;
  rest.from = first.until;
  const RangeRows second = decode_range_rows(rest, encode(read_range(store_, rest).value())).value();
  ASSERT_EQ(second.rows.size(), 1U);
  EXPECT_EQ(second.rows[0].first, key("c"));
  EXPECT_EQ(second.until, all_.to);
  EXPECT_FALSE(decode_range_rows(rest, encode(first))) << "rows that were not asked for";
  EXPECT_FALSE(decode_range_rows(all_, encode(first).substr(0, 50)));
}

}  // namespace
}  // namespace kraken::group
