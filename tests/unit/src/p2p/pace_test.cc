#include <gtest/gtest.h>

#include "src/p2p/disk_pace.h"
#include "src/p2p/range_runs.h"

namespace kraken::p2p {
namespace {

using namespace std::chrono_literals;

TEST(DiskPace, OnlyLastingWaitsMakeADiskSlow) {
  DiskPace disk;
  MonotonicTime now = 1h;
  disk.sample(now, true);
  for (int tick = 0; tick < 100; ++tick) disk.sample(now += 100ms, tick % 20 < 8);
  EXPECT_FALSE(disk.is_slow(now));
  for (int tick = 0; tick < 25; ++tick) disk.sample(now += 100ms, tick % 10 > 0);
  EXPECT_TRUE(disk.is_slow(now + 3s));
  EXPECT_FALSE(disk.is_slow(now + 15s));
}

TEST(RangeRuns, JoinInAnyOrder) {
  RangeRuns runs;
  EXPECT_EQ(runs.add({20, 10}).length, 10U);
  EXPECT_EQ(runs.add({0, 10}).length, 10U);
  EXPECT_EQ(runs.add({31, 10}).offset, 31U);
  EXPECT_EQ(runs.add({10, 10}).length, 30U);
  EXPECT_EQ(runs.add({10, 10}).length, 30U);
}

}  // namespace
}  // namespace kraken::p2p
