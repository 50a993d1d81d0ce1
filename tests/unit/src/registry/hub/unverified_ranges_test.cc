#include "src/registry/hub/unverified_ranges.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::hub {
namespace {

/// The client "victim" holds a wrong header. Each call is to a restarted agent.
class WrongHeader : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kBytes = 5 << 20;

  WrongHeader() {
    file_.digest = Digest::of("file");
    file_.bytes = kBytes;
    send_unverified("victim", "wrong");
  }

  void send_unverified(const char* client, std::string_view header) {
    UnverifiedRanges ranges(folder_.path(), pool_);
    EXPECT_TRUE(clock_.run(loop_.executor(), ranges.add(client, file_.digest, 0, header)));
  }
  bool may_read(const char* client, http::Range range) {
    UnverifiedRanges ranges(folder_.path(), pool_);
    const auto hash = [](http::Range) -> net::Task<Digest> { co_return Digest::of("right"); };
    return clock_.run(loop_.executor(), ranges.admit(client, file_, range, hash)).has_value();
  }
  bool may_continue(const char* client) { return may_read(client, {5, kBytes - 5}); }

  net::ManualClock clock_;
  net::Loop loop_;
  net::FilePool pool_{1, 16};
  test::TemporaryFolder folder_;
  artifact::File file_;
};

TEST_F(WrongHeader, OnlyClientsThatReadItAgainContinue) {
  send_unverified("early", "right");
  EXPECT_TRUE(may_read("late", {0, 5}));
  EXPECT_FALSE(may_continue("victim"));
  for (const char* client : {"early", "late"}) {
    EXPECT_TRUE(may_continue(client));
    EXPECT_FALSE(may_continue(client));
  }
  EXPECT_TRUE(may_read("victim", {0, kBytes}));
}

TEST_F(WrongHeader, GettingItAgainCancelsOnlyThatClientsReread) {
  send_unverified("victim", "right");
  send_unverified("other", "right");
  send_unverified("victim", "wrong");
  EXPECT_FALSE(may_continue("victim"));
  EXPECT_TRUE(may_continue("other"));
}

TEST_F(WrongHeader, AnUnusedRereadExpires) {
  EXPECT_TRUE(may_read("victim", {0, 5}));
  clock_.advance(std::chrono::minutes(10));
  EXPECT_FALSE(may_continue("victim"));
}

}  // namespace
}  // namespace kraken::hub
