// Which backup a restore reads.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/src/node/backup/listed.h"

namespace kraken::backup {
namespace {

using ::testing::HasSubstr;

/// Returns the ID of the selected backup, or the error.
std::string selected(const std::vector<Listed>& sets, const Request& request) {
  const Result<Set> set = select_set(sets, request, "/backups");
  return set ? set->summary.id : set.error().detail;
}

TEST(Selection, TakesTheNewestCompleteBackupUnlessOneIsNamed) {
  const std::vector<Listed> sets{test::interrupted("cut", 300), test::complete("new", 200), test::complete("old", 100)};
  EXPECT_EQ(selected(sets, {}), "new");
  EXPECT_EQ(selected(sets, {.id = "old"}), "old");
  EXPECT_THAT(selected(sets, {.id = "cut"}), HasSubstr("interrupted; the newest complete one is new"));
  EXPECT_THAT(selected(sets, {.id = "other"}), HasSubstr("/backups has no backup other"));
  EXPECT_THAT(selected({sets.front()}, {}), HasSubstr("/backups has no complete backup"));
}

TEST(Selection, ByTimeTakesOnlyABackupThatHadFinished) {
  const std::vector<Listed> sets{test::complete("new", 120), test::complete("old", 60)};
  EXPECT_EQ(selected(sets, {.at = "1970-01-01T00:02:10Z"}), "new");
  EXPECT_EQ(selected(sets, {.at = "1970-01-01T00:02:09Z"}), "old");
  EXPECT_THAT(selected(sets, {.at = "1970-01-01T00:01:09Z"}), HasSubstr("no complete backup from before"));
  EXPECT_THAT(selected(sets, {.at = "yesterday"}), HasSubstr("invalid time"));
}

TEST(Selection, NeverPassesOverAnUnreadableBackupForOlderData) {
  for (const Code code : {Code::kCorrupt, Code::kUnsupported})
    EXPECT_EQ(selected({test::unreadable("new", 200, code), test::complete("old", 100)}, {}), "new is unreadable");
}

}  // namespace
}  // namespace kraken::backup
