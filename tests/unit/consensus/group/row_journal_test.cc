#include "consensus/group/storage/row_journal.h"

#include <gtest/gtest.h>

namespace kraken::group {
namespace {

class RowJournalTest : public ::testing::Test {
 protected:
  using Kind = kv::Batch::Kind;
  using Pairs = decltype(RangeRows::rows);

  static StateDigest digest_at(std::uint64_t index) { return {1, index}; }
  void record(std::uint64_t index, Kind kind, std::string_view key, std::string_view value,
              kv::Family family = kv::Family::kTag) {
    journal_.begin();
    journal_.wrote(kind, family, key, value);
    journal_.end(range_.shard, digest_at(index - 1), digest_at(index));
  }
  bool roll_to(std::uint64_t index) {
    return journal_.roll_forward(range_, rows_, {.index = raft::Index{index}, .digest = digest_at(index)});
  }

  const RowRange range_{.shard = ShardId{1}, .family = kv::Family::kTag, .from = "b", .to = "x"};
  const Pairs original_{{"b", "1"}, {"c", "1"}, {"d", "1"}, {"e", "1"}};
  RangeRows rows_{.index = raft::Index{1}, .digest = digest_at(1), .until = "x", .rows = original_};
  RowJournal journal_;
};

TEST_F(RowJournalTest, ReplaysOnlyTheRangesChangesUpToTheTarget) {
  record(2, Kind::kEraseRange, "a", "d");
  record(3, Kind::kPut, "c", "2");
  record(2, Kind::kEraseRange, "a", "d");  // applied again after a failed turn
  record(4, Kind::kErase, "e", "");
  record(5, Kind::kPut, "x", "outside");
  record(6, Kind::kPut, "d", "another family", kv::Family::kTask);
  record(7, Kind::kPut, "d", "later");
  ASSERT_TRUE(roll_to(6));
  EXPECT_EQ(rows_.rows, (Pairs{{"c", "2"}, {"d", "1"}}));
}

TEST_F(RowJournalTest, RejectsRowsOfAnotherHistory) {
  record(2, Kind::kPut, "b", "2");
  rows_.digest.high = 2;
  EXPECT_FALSE(roll_to(2));
}

TEST_F(RowJournalTest, FailsAcrossMissingOrTrimmedEntries) {
  record(2, Kind::kPut, "b", std::string(100'000, 'v'));
  record(4, Kind::kPut, "b", "4");
  EXPECT_FALSE(roll_to(4));
  journal_.trim(100'000);
  EXPECT_FALSE(roll_to(2));
  EXPECT_EQ(rows_.rows, original_);
}

}  // namespace
}  // namespace kraken::group
