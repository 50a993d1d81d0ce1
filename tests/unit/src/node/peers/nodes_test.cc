#include "src/api/nodes.h"

#include <gtest/gtest.h>

#include "src/api/admin.h"
#include "src/net/loop.h"
#include "tests/unit/src/node/peers/scripted_nodes.h"

namespace kraken::peers {
namespace {

using namespace std::chrono_literals;
using Labels = std::vector<std::string>;

class CallAll : public ::testing::Test {
 protected:
  CallAll() {
    for (const char* label : {"up", "down", "garbled", "leaving"}) nodes_.add(label);
    nodes_.ring.back().leaves = true;
    nodes_.bodies = {{"up", R"({"steps": [], "more": true})"}, {"garbled", "{}"}};
    nodes_.bodies["leaving"] = nodes_.bodies["up"];
  }

  Responses<admin::RepairPlan> plans(Broadcast broadcast = {}) {
    auto all = nodes_.call_all(api::kRepair.node_plan({}), ready(admin::RepairPlan()), std::move(broadcast));
    return net::block_on(loop_.executor(), std::move(all)).value();
  }

  net::Loop loop_;
  test::ScriptedNodes nodes_;
};

TEST_F(CallAll, EveryNodeOfTheRingGivesAValueOrAnError) {
  const auto responses = plans();
  ASSERT_EQ(responses.labels, (Labels{"self", "up"}));
  EXPECT_FALSE(responses.values[0].more);
  EXPECT_TRUE(responses.values[1].more);
  ASSERT_EQ(responses.errors.size(), 2U);
  EXPECT_EQ(responses.errors.at("down").code, Code::kUnavailable);
  EXPECT_EQ(responses.errors.at("garbled").code, Code::kProtocol);
  EXPECT_FALSE(nodes_.requests.contains("self"));
}

TEST_F(CallAll, TheBroadcastChoosesNodesParametersAndTimeout) {
  Broadcast broadcast{.timeout = 1s, .with_leaving = true};
  broadcast.only = [](const std::string& label) { return label == "up" || label == "leaving"; };
  broadcast.instead.emplace("up", api::kRepair.node_plan({.origin = "x"}));
  const auto responses = plans(broadcast);
  EXPECT_EQ(responses.labels, (Labels{"self", "up", "leaving"}));
  EXPECT_TRUE(responses.errors.empty());
  EXPECT_EQ(nodes_.requests.at("up").target, "/repair?scope=node&plan=1&origin=x");
  EXPECT_EQ(nodes_.requests.at("leaving").target, "/repair?scope=node&plan=1");
  EXPECT_EQ(nodes_.requests.at("up").limits.timeout, 1s);
}

// Nodes of the previous release need the zeros, and compare the flags with "1".
TEST(BetweenNodes, RequestsHaveTheParametersThatOlderNodesRead) {
  const auto& routes = api::kBetweenNodes;
  const Digest digest = Digest::of("blob");
  const auto rest_of = [&](const api::Request& request) {
    return request.target.substr(request.target.find(digest.hex()) + digest.hex().size());
  };
  EXPECT_EQ(rest_of(routes.get({digest, 0, 0})), "?offset=0&length=0");
  EXPECT_EQ(rest_of(routes.let_go({digest, 0})), "/let_go?epoch=0");
  EXPECT_EQ(rest_of(routes.refresh({digest, "a/b", 0})), "/refresh?namespace=a%2Fb&patience_ms=0");
  EXPECT_EQ(rest_of(routes.coming({.digest = digest})), "/coming?namespace=&offset=0");
  EXPECT_EQ(rest_of(routes.coming({.digest = digest, .length = 0})), "/coming?namespace=&offset=0&length=0");
  EXPECT_EQ(rest_of(routes.hashes({.digest = digest, .wait = {true}})),
            "/hashes?namespace=&of=0&known=0&wait=1&stream=0");
  EXPECT_EQ(rest_of(routes.release(api::BetweenNodes::Release::of({digest}))), "/release");
  EXPECT_EQ(routes.stage({.name = "t"}).target, "/internal/v1/transfers/t");
}

}  // namespace
}  // namespace kraken::peers
