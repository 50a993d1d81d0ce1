#include "src/node/blobs/receiving/laggards.h"

#include <gtest/gtest.h>

namespace kraken::blobs {
namespace {

using namespace std::chrono_literals;
using enum Laggards::Outcome;

class LaggardsTest : public testing::Test {
 protected:
  void copy(Laggards::Outcome outcome, int times = 1) {
    for (int i = 0; i < times; ++i) {
      laggards.copy_begins("a");
      const MonotonicTime began = std::exchange(now, now + 1s);
      laggards.copy_ended("a", outcome, began, now);
    }
  }

  Laggards laggards;
  MonotonicTime now = MonotonicTime() + 1h;
};

TEST_F(LaggardsTest, ACopyIsLateInProportionToTheQuorumsTime) {
  EXPECT_EQ(Laggards::judge(now, now + 1ms, now + 40ms), kInTime);
  EXPECT_EQ(Laggards::judge(now, now + 1ms, now + 60ms), kLate);
  EXPECT_EQ(Laggards::judge(now, now + 10s, now + 14s), kInTime);
  EXPECT_EQ(Laggards::judge(now, now + 10s, now + 16s), kLate);
}

TEST_F(LaggardsTest, AnOwnerIsOneUntilACopyIsInTime) {
  copy(kLate, Laggards::kLateInARow - 1);
  EXPECT_FALSE(laggards.contains("a"));
  copy(kLate, 2);
  EXPECT_TRUE(laggards.contains("a"));
  EXPECT_FALSE(laggards.contains("b"));
  copy(kInTime);
  EXPECT_FALSE(laggards.contains("a"));
}

TEST_F(LaggardsTest, OnePauseCountsOnce) {
  for (int i = 0; i < 10; ++i) laggards.copy_begins("a");
  for (int i = 0; i < 10; ++i) laggards.copy_ended("a", kLate, now, now + 1s);
  EXPECT_FALSE(laggards.contains("a"));
}

TEST_F(LaggardsTest, AnOwnerWithABacklogIsAwaited) {
  copy(kLate, Laggards::kLateInARow);
  for (std::size_t i = 0; i < Laggards::kUnderWayMax; ++i) laggards.copy_begins("a");
  EXPECT_TRUE(laggards.contains("a"));
  laggards.copy_begins("a");
  EXPECT_FALSE(laggards.contains("a"));
}

}  // namespace
}  // namespace kraken::blobs
