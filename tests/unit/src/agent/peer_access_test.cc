#include "src/agent/access/peer_access.h"

#include <gtest/gtest.h>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::agent {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class PeerAccessTest : public ::testing::Test {
 protected:
  PeerAccess open() const { return {folder_.path() / "_access", hours(24)}; }
  static bool is_on(const PeerAccess& access) { return access.rule(hours(5), hours(5)).is_on; }

  const kraken::test::TemporaryFolder folder_;
};

TEST_F(PeerAccessTest, IsWhatTheNodesSaidLastAlsoAfterARestart) {
  PeerAccess access = open();
  EXPECT_FALSE(access.has_rights());
  EXPECT_FALSE(is_on(access));
  ASSERT_TRUE(access.learn({.p2p = {.access = "on"}}));
  EXPECT_TRUE(access.has_rights() && is_on(access));
  EXPECT_TRUE(open().has_rights() && is_on(open()));
  ASSERT_TRUE(access.learn({.p2p = {.access = "off"}}));
  EXPECT_TRUE(open().has_rights());
  EXPECT_FALSE(is_on(open()));
  ASSERT_TRUE(access.learn({}));
  EXPECT_FALSE(open().has_rights());
}

TEST_F(PeerAccessTest, TheGraceBeginsOnceNoNodeHasAnsweredForAMinute) {
  const PeerAccess access = open();
  const MonotonicTime heard = hours(5);
  EXPECT_EQ(access.rule(heard, heard + seconds(59)).grace, seconds(0));
  EXPECT_EQ(access.rule(heard, heard + seconds(61)).grace, hours(24));
  EXPECT_EQ(access.rule(MonotonicTime::min(), seconds(1)).grace, hours(24)) << "none has answered since the start";
}

}  // namespace
}  // namespace kraken::agent
