#include "consensus/group/ports/stall_history.h"

#include <gtest/gtest.h>

namespace kraken::group {
namespace {

using namespace std::chrono_literals;

TEST(StallHistory, RepeatedStallsExtendTheElectionTimeoutUntilTheyEnd) {
  StallHistory history;
  MonotonicTime now = 1h;
  for (int turn = 0; turn < 10; ++turn) history.record(now - 5ms, now);
  history.record(MonotonicTime::max(), now);
  for (int stall = 0; stall < 3; ++stall) {
    EXPECT_EQ(history.grace(now), 0s);
    now += 100ms;
    history.record(now - 90ms, now);
  }
  EXPECT_EQ(history.grace(now), 4s);
  EXPECT_EQ(history.grace(now + 5s), 0s);
}

}  // namespace
}  // namespace kraken::group
