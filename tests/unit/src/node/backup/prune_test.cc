#include "src/node/backup/prune.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/src/node/backup/listed.h"

namespace kraken::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr std::uint64_t kOneDay = 24 * 3600;
constexpr std::uint64_t kToday = 1000 * kOneDay;

Listed aged(const std::string& id, std::uint64_t days) { return test::complete(id, kToday - days * kOneDay); }

std::vector<std::string> expired(const std::vector<Listed>& sets, PrunePolicy policy) {
  const PrunePlan plan = plan_pruning(sets, policy, kToday);
  EXPECT_EQ(plan.kept.size() + plan.expired.size(), sets.size());
  return plan.expired;
}

TEST(Pruning, KeepsWhatEitherLimitKeeps) {
  const std::vector<Listed> sets{aged("a", 1), aged("b", 6), aged("c", 7), aged("d", 50)};
  EXPECT_THAT(expired(sets, {.keep_last = 3, .keep_days = 0}), ElementsAre("d"));
  EXPECT_THAT(expired(sets, {.keep_last = 1, .keep_days = 7}), ElementsAre("c", "d"));
  EXPECT_THAT(expired(sets, {.keep_last = 1, .keep_days = 51}), IsEmpty());
}

TEST(Pruning, NeverDeletesTheLastBackup) {
  EXPECT_THAT(expired({aged("a", 400), aged("b", 401)}, {.keep_last = 0, .keep_days = 0}), ElementsAre("b"));
}

TEST(Pruning, DoesNotCountBackupsThatCannotBeRestored) {
  std::vector<Listed> sets{aged("damaged", 1), test::unreadable("altered", kToday - 2 * kOneDay, Code::kCorrupt),
                           aged("a", 3), aged("b", 4), aged("c", 5)};
  sets[0].damaged = true;
  EXPECT_THAT(expired(sets, {.keep_last = 2}), ElementsAre("c"));
}

TEST(Pruning, KeepsTheNewestVerifiedBackup) {
  std::vector<Listed> sets{aged("new", 1), aged("rotten", 2), aged("verified", 3), aged("older", 4)};
  sets[1].verified_at = sets[2].verified_at = sets[3].verified_at = kToday;
  sets[1].damaged = true;
  EXPECT_THAT(expired(sets, {.keep_last = 1}), ElementsAre("rotten", "older"));
}

TEST(Pruning, KeepsTheNewestBackupThatLacksNothing) {
  std::vector<Listed> sets{aged("blobs", 1), aged("backend", 2), aged("pins", 3), aged("whole", 4), aged("older", 5)};
  sets[0].set->summary.missing_blobs = 1;
  sets[1].set->summary.misses_backend = true;
  sets[2].set->summary.misses_pins = true;
  EXPECT_THAT(expired(sets, {.keep_last = 1}), ElementsAre("backend", "pins", "older"));
}

TEST(Pruning, KeepsAnInterruptedBackupOnlyWhileTheNextCanContinueIt) {
  const PrunePolicy generous{.keep_last = 10, .keep_days = 10};
  EXPECT_THAT(expired({test::interrupted("cut", kToday - kOneDay + 1), aged("a", 2)}, generous), IsEmpty());
  EXPECT_THAT(expired({test::interrupted("cut", kToday - kOneDay), aged("a", 2)}, generous), ElementsAre("cut"));
  EXPECT_THAT(expired({aged("a", 0), test::interrupted("cut", kToday - 60)}, generous), ElementsAre("cut"));
}

TEST(Pruning, TakesABackupFromAClockThatRanAheadForANewOne) {
  EXPECT_THAT(
      expired({test::complete("a", kToday + 120), test::complete("b", kToday + 60)}, {.keep_last = 1, .keep_days = 1}),
      IsEmpty());
}

}  // namespace
}  // namespace kraken::backup
