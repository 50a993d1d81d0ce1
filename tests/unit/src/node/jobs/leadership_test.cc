#include "src/node/jobs/leadership.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/loop.h"

namespace kraken::jobs {
namespace {

TEST(Leadership, AFollowerHearsABreakThatFellBetweenItsSteps) {
  using metadata::ShardId;
  net::Loop loop;
  Leadership leadership;
  std::vector<std::string> heard;
  const net::Worker worker = leadership.follow("follower", [&heard](ShardId shard, bool leads) {
    heard.push_back(fmt::format("{}{}", leads ? '+' : '-', shard.value()));
  });
  leadership.set(ShardId(1), true);
  leadership.set(ShardId(2), true);
  ASSERT_TRUE(net::block_on(loop.executor(), worker.step()));

  leadership.set(ShardId(1), true);
  leadership.set(ShardId(2), false);
  leadership.set(ShardId(2), true);
  ASSERT_TRUE(net::block_on(loop.executor(), worker.step()));
  EXPECT_THAT(heard, testing::ElementsAre("+1", "+2", "-2", "+2"));
}

}  // namespace
}  // namespace kraken::jobs
