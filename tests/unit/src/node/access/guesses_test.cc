#include "src/registry/auth/guesses.h"

#include <gtest/gtest.h>

namespace kraken::access {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class GuessesTest : public ::testing::Test {
 protected:
  void guess(const std::string& address, const std::string& user, int times) {
    for (int i = 0; i < times; ++i) guesses_.was_wrong(address, user, now_);
  }
  seconds wait(const std::string& address, const std::string& user) const { return guesses_.wait(address, user, now_); }
  Guesses guesses_;
  MonotonicTime now_ = std::chrono::hours(1);
};

TEST_F(GuessesTest, WhoGuessesWaitsLongerEachTime) {
  guess("10.0.0.1", "alice", 4);
  EXPECT_EQ(wait("10.0.0.1", "alice"), seconds(0));
  for (const int expected : {1, 2, 4, 8, 16, 32, 60, 60}) {
    guess("10.0.0.1", "alice", 1);
    EXPECT_EQ(wait("10.0.0.1", "alice"), seconds(expected));
    now_ += seconds(expected);
    EXPECT_EQ(wait("10.0.0.1", "alice"), seconds(0));
  }
  now_ += minutes(11);
  guess("10.0.0.1", "alice", 1);
  EXPECT_EQ(wait("10.0.0.1", "alice"), seconds(0));
}

TEST_F(GuessesTest, NobodyElseWaits) {
  guess("10.0.0.1", "alice", 10);
  EXPECT_EQ(wait("10.0.0.2", "alice"), seconds(0));
  EXPECT_EQ(wait("10.0.0.1", "bob"), seconds(0));
  guesses_.was_right("10.0.0.1", "alice");
  EXPECT_EQ(wait("10.0.0.1", "alice"), seconds(0));
}

TEST_F(GuessesTest, AnAddressHasThirtyAMinuteWhoeverItTries) {
  for (int i = 0; i < 29; ++i) guess("10.0.0.1", "user" + std::to_string(i), 1);
  EXPECT_EQ(wait("10.0.0.1", "bob"), seconds(0));
  now_ += seconds(20);
  guess("10.0.0.1", "one more", 1);
  EXPECT_EQ(wait("10.0.0.1", "bob"), seconds(40));
  EXPECT_EQ(wait("10.0.0.2", "bob"), seconds(0));
  now_ += seconds(61);
  EXPECT_EQ(wait("10.0.0.1", "bob"), seconds(0));
}

TEST_F(GuessesTest, OneHostHasAWholeNetworkOfIPv6) {
  guess("2001:db8::1", "alice", 6);
  EXPECT_EQ(wait("2001:db8::abcd:1", "alice"), seconds(2));
  EXPECT_EQ(wait("2001:db8:0:1::1", "alice"), seconds(0));
}

TEST_F(GuessesTest, ManyAddressesTakeNoMoreRoomThanThereIs) {
  for (int i = 0; i < 10'050; ++i) {
    now_ += std::chrono::milliseconds(1);
    guess("host" + std::to_string(i), "alice", 5);
  }
  EXPECT_EQ(wait("host0", "alice"), seconds(0));
  EXPECT_EQ(wait("host10049", "alice"), seconds(1));
}

}  // namespace
}  // namespace kraken::access
