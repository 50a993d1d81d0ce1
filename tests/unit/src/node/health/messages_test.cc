// /status as the newest release sends it (tests/support/golden/status).

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "src/node/health/cluster_status.h"

namespace kraken::health {
namespace {

using nlohmann::json;

json recorded() { return json::parse(std::ifstream("tests/support/golden/status/0650551.json")); }

template <class T>
json changes_by_round_trip(const json& sent) {
  const auto message = parse_message<T>(sent.dump());
  if (!message) return json::array({{{"op", message.error().detail}}});
  return json::diff(sent, json::parse(message_text(*message)));
}

NodeStatus recorded_node() { return parse_message<NodeStatus>(recorded()["node"].dump()).value(); }

TEST(StatusMessages, KeepEveryFieldOfTheNewestRelease) {
  const json sent = recorded();
  EXPECT_EQ(changes_by_round_trip<NodeStatus>(sent["node"]), json::array());
  for (const char* state : {"healthy", "without_quorum"})
    EXPECT_EQ(changes_by_round_trip<ClusterStatus>(sent[state]), json::array()) << state;
}

TEST(StatusMessages, AMissingOrMistypedFieldIsAnError) {
  json node = recorded()["node"];
  const auto error = [&] { return parse_message<NodeStatus>(node.dump()).error().detail; };
  for (const json& wrong : {json("0"), json(-1), json(1e30), json()}) {
    node["repair"]["without_copy"] = wrong;
    EXPECT_THAT(error(), testing::StartsWith("repair: without_copy: "));
  }
  node["ring"].erase("settled");
  EXPECT_EQ(error(), "ring: settled: missing");
  EXPECT_FALSE(
      parse_message<NodeStatus>("{\"a\":" + std::string(500'000, '[') + std::string(500'000, ']') + ",\"b\":1}"));
}

TEST(StatusMessages, MissingTrafficIsUnknownNotHealthy) {
  NodeStatus node = recorded_node();
  const auto state = [&] { return cluster_status({node}, 1, 1, {}).health.state; };
  json without_traffic = recorded()["node"];
  without_traffic.erase("traffic");
  EXPECT_FALSE(parse_message<NodeStatus>(without_traffic.dump()));
  node.agents.reset();
  EXPECT_EQ(state(), "ok");
  AgentStatus& agent = node.agents.emplace().emplace_back();
  EXPECT_EQ(state(), "unknown");
  agent.reports_traffic = true;
  EXPECT_EQ(state(), "ok");
  agent.heard_s = 50;
  EXPECT_EQ(state(), "unknown");
}

TEST(ClusterStatus, NamesRunningHostsThatShareAnIdentity) {
  NodeStatus first{.label = "origin0"}, second{.label = "origin1"};
  first.agents.emplace().push_back({.name = "vm", .address = "192.0.2.1", .identity = "vm"});
  const auto problem_beside = [&](const std::string& address, double heard_s) {
    second.agents.emplace().push_back({.name = "vm", .address = address, .heard_s = heard_s, .identity = "vm"});
    return cluster_status({first, second}, 2, 2, {}).agents.front().problem;
  };
  EXPECT_TRUE(problem_beside("192.0.2.2", 1).starts_with("2 hosts share this identity"));
  EXPECT_EQ(problem_beside("192.0.2.1", 1), "") << "it has changed nodes";
  EXPECT_EQ(problem_beside("192.0.2.2", 60), "") << "it has changed its address";
}

TEST(StatusMessages, ALeaderThatOnlyOutsidersRememberDoesNotCount) {
  NodeStatus replica = recorded_node(), outsider = replica;
  replica.shards.at(1).leader.clear();
  outsider.shards.at(1).local = false;
  EXPECT_THAT(cluster_status({replica, outsider}, 5, 3, {}).summary.without_leader, testing::ElementsAre(1));
}

}  // namespace
}  // namespace kraken::health
