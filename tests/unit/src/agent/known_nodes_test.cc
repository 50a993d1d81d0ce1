#include "src/agent/cluster/known_nodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/temporary_folder.h"

namespace kraken::agent {
namespace {

using ::testing::ElementsAre;

class KnownNodesTest : public ::testing::Test {
 protected:
  KnownNodesTest() {
    config_.store.path = folder_.path();
    config_.cluster.hosts = {"b"};
    std::filesystem::create_directories(config_.cache_dir());
  }

  std::vector<std::string> after_restart() const {
    std::vector<net::HostPort> hosts{{config_.cluster.hosts.front(), 1}};
    KnownNodes(config_).append_to(hosts, 1, 0);
    std::vector<std::string> names;
    for (const net::HostPort& host : hosts) names.push_back(host.host);
    return names;
  }

  const kraken::test::TemporaryFolder folder_;
  config::AgentConfig config_;
};

TEST_F(KnownNodesTest, FollowTheRing) {
  KnownNodes nodes(config_);
  ASSERT_TRUE(nodes.learn({.nodes = {"a", "b", "c"}}));
  EXPECT_THAT(after_restart(), ElementsAre("b", "a", "c"));
  ASSERT_TRUE(nodes.learn({.nodes = std::vector<std::string>{"c", "d"}}));
  ASSERT_TRUE(nodes.learn({}));
  EXPECT_THAT(after_restart(), ElementsAre("b", "c", "d"));
}

TEST_F(KnownNodesTest, AreDroppedWhenTheConfigurationNamesOtherHosts) {
  ASSERT_TRUE(KnownNodes(config_).learn({.nodes = std::vector<std::string>{"a", "b"}}));
  config_.cluster.hosts = {"x"};
  EXPECT_THAT(after_restart(), ElementsAre("x"));
}

}  // namespace
}  // namespace kraken::agent
