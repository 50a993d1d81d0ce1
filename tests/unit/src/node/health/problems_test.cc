// What is wrong, in one list: a table row for each kind, of a node alone and of a cluster.

#include "src/node/health/problems.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kraken::health {
namespace {

using testing::HasSubstr;

NodeStatus node(const char* label) {
  return {.label = label, .up = true, .ready = true, .peers = {{.label = "x", .up = true}}};
}

ClusterStatus whole() { return {.nodes = {node("a"), node("b"), node("c")}}; }

TEST(Problems, AHealthyClusterHasNone) {
  EXPECT_TRUE(problems_of_node(node("a")).empty());
  EXPECT_TRUE(problems_of(whole()).empty());
}

struct Case {
  const char* code;
  const char* severity;
  const char* text;
  void (*node)(NodeStatus&);
  void (*status)(ClusterStatus&);
};

TEST(Problems, EachKindIsSaidOfTheNodeAndOnceOfTheCluster) {
  const Case cases[] = {
      {"not_ready", "ticket", "shard 3 has no leader",
       [](NodeStatus& one) { one.ready = false, one.not_ready = "shard 3 has no leader"; }, nullptr},
      {"no_pushes", "page", "the disk of /x is full",
       [](NodeStatus& one) { one.takes_no_pushes = "pushes are refused: the disk of /x is full"; }, nullptr},
      {"fenced", "ticket", "shard 7 is fenced: odd", [](NodeStatus& one) { one.fenced = {{7, "odd"}}; }, nullptr},
      {"backend", "ticket", "write-back to backend s3:x is delayed: no login",
       [](NodeStatus& one) { one.backends = {{"s3:x", "no login"}}; }, nullptr},
      {"refused", "ticket", "x: another cluster's", [](NodeStatus& one) { one.peers[0].refused = "another cluster's"; },
       nullptr},
      {"no_leader", "page", "shards without a leader (4, 5)",
       [](NodeStatus& one) { one.groups.without_leader = {4, 5}; },
       [](ClusterStatus& all) { all.summary.without_leader = {4, 5}; }},
      {"no_copy", "page", "2 blobs have no healthy replica", [](NodeStatus& one) { one.repair.without_copy = 2; },
       [](ClusterStatus& all) { all.repair.without_copy = 2; }},
      {"link_cut", "ticket", "a and c cannot reach each other",
       [](NodeStatus& one) { one.links = {{.between = {"a", "c"}, .way = "b"}}; },
       [](ClusterStatus& all) { all.links = {{.between = {"a", "c"}, .way = "b"}}; }},
  };
  for (const Case& one : cases) {
    NodeStatus alone = node("a");
    one.node(alone);
    const auto found = problems_of_node(alone);
    ASSERT_EQ(1U, found.size()) << one.code;
    EXPECT_EQ(one.code, found[0].code);
    EXPECT_THAT(found[0].text, HasSubstr(one.text));

    ClusterStatus status = whole();
    one.node(status.nodes[0]);
    status.nodes[0].problems = found;
    if (one.status != nullptr) one.status(status);
    const Problems all = problems_of(status);
    ASSERT_EQ(1U, all.size());
    EXPECT_EQ(one.code, all[0].code);
    EXPECT_EQ(one.severity, all[0].severity);
    EXPECT_THAT(all[0].text, HasSubstr(one.text));
    EXPECT_EQ(one.status == nullptr, !all[0].node.empty());
  }
}

TEST(Problems, ANodeThatDoesNotAnswerIsDown) {
  ClusterStatus status = whole();
  status.nodes[1] = {.label = "b", .error = "refused"};
  const Problems all = problems_of(status);
  ASSERT_EQ(1U, all.size());
  EXPECT_THAT(all[0], testing::FieldsAre("down", "b", "b", "unreachable: refused", "kraken heal",
                                         std::optional(status.at), "ticket"));
}

TEST(Problems, WithoutAQuorumStoppedNodesAreStartedBeforeAnyRecovery) {
  ClusterStatus status = whole();
  status.nodes = {node("a"), {.label = "b"}, {.label = "c"}};
  status.nodes[0].ring.epoch = 1;
  status.shards = {{.voters = {"a", "b", "c"}}};
  status.summary.without_leader = {0};
  EXPECT_EQ(problems_of(status).at(0).next, "kraken heal  # on b, c");
  status.nodes[1] = node("b");  // on an empty disk
  EXPECT_EQ(problems_of(status).at(0).next, "kraken heal  # on c");
  status.nodes[2] = node("c");
  EXPECT_THAT(problems_of(status).at(0).next, testing::StartsWith("kraken repair --offline recover --dry-run"));
}

TEST(Problems, ACauseThatSeveralNodesSeeIsListedOnceWithItsEarliestStart) {
  ClusterStatus status = whole();
  status.nodes[0].problems = ranked({{"backend", "a", "s3", "403", "", WallTime(std::chrono::hours(2))}});
  status.nodes[1].problems = ranked({{"backend", "b", "s3", "503", "", WallTime(std::chrono::hours(1))}});
  const Problems all = problems_of(status);
  ASSERT_EQ(1U, all.size());
  EXPECT_EQ(WallTime(std::chrono::hours(1)), all[0].since);
  EXPECT_TRUE(all[0].node.empty());
}

// It is on its way out, and what it waits for is nobody's business.
TEST(Problems, ANodeThatLeavesMayBeUnready) {
  ClusterStatus status = whole();
  status.nodes[2] = {.label = "c",
                     .up = true,
                     .leaves = true,
                     .not_ready = "not in the ring",
                     .takes_no_pushes = "pushes are refused"};
  status.nodes[2].problems = problems_of_node(status.nodes[2]);
  EXPECT_TRUE(problems_of(status).empty());
}

}  // namespace
}  // namespace kraken::health
