// What `kraken status` says that a remote lacks.

#include "src/node/replication/waiting.h"

#include <gtest/gtest.h>

#include "src/net/manual_clock.h"

namespace kraken::replication {
namespace {

using namespace std::chrono_literals;

class WaitingTest : public ::testing::Test {
 protected:
  void add(const std::string& task, Duration age) { waiting_.add(task, "app:" + task, clock_.monotonic() - age); }

  net::ManualClock clock_;
  Waiting waiting_{"tokyo"};
};

TEST_F(WaitingTest, CountsAllValuesAndShowsTheOldest) {
  for (int age = 1; age <= 12; ++age) add(std::to_string(age), age * 1s);
  waiting_.done("12");
  const RemoteState shown = waiting_.state();
  EXPECT_EQ(shown.waiting, 11U);
  ASSERT_EQ(shown.oldest.size(), kLateShown);
  EXPECT_EQ(shown.oldest.front().name, "app:11");
  EXPECT_EQ(shown.oldest.back().name, "app:2");
}

TEST_F(WaitingTest, ARetryKeepsTheAgeAndTheNumberOfFailures) {
  const Error refusal{Code::kDenied, "quota"};
  add("v1", 5s);
  EXPECT_EQ(waiting_.failed("v1", refusal), 1U);
  clock_.advance(10s);
  add("v1", 0s);
  EXPECT_EQ(waiting_.failed("v1", refusal), 2U);
  EXPECT_EQ(waiting_.state().oldest.at(0).age, 15s);
}

TEST_F(WaitingTest, AValueShowsItsOwnErrorOrElseThatOfTheRemote) {
  waiting_.set_trouble("connection refused");
  EXPECT_EQ(waiting_.state().why, "") << "nothing is late";
  add("refused", 2s);
  add("queued", 1s);
  waiting_.failed("refused", {Code::kConflict, "the tag is protected there"});
  const RemoteState shown = waiting_.state();
  EXPECT_EQ(shown.why, "connection refused");
  EXPECT_EQ(shown.oldest.at(0).error, "the tag is protected there");
  EXPECT_EQ(shown.oldest.at(1).error, "connection refused");
}

TEST_F(WaitingTest, ForgetsATaskThatAnotherLeaderHasTakenOver) {
  add("running", 0s);
  add("moved", 0s);
  waiting_.postponed("moved", clock_.monotonic() + 1h);
  clock_.advance(1h + 2min);
  EXPECT_EQ(waiting_.state().waiting, 2U);
  clock_.advance(1s);
  EXPECT_EQ(waiting_.state().waiting, 1U);
  EXPECT_TRUE(waiting_.has("running"));
}

}  // namespace
}  // namespace kraken::replication
