// When the next node may go, in words: one table row for each state that an operator waits in.

#include "src/node/health/outlook.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/node/health/cluster_status.h"

namespace kraken::health {
namespace {

using testing::HasSubstr;
using testing::Not;

NodeStatus healthy_node(const char* label) {
  return {.label = label, .uptime_s = 60, .up = true, .ready = true, .ring = {.epoch = 3, .settled = true}};
}

struct State {
  std::vector<NodeStatus> nodes = {healthy_node("a"), healthy_node("b"), healthy_node("c")};
  std::vector<ShardStatus> shards = {{.shard = 0, .leader = "a"}, {.shard = 1, .leader = "b"}};
  RepairStatus repair = {{}, 128, 128};
  std::size_t max_replica = 2;
  NextNode next() const {
    return next_node({.nodes = nodes, .summary = {.total = 129}, .repair = repair, .shards = shards}, max_replica);
  }
  std::string words() const { return promise(nodes.size(), max_replica, next()); }
};

void expect(const State& state, bool restart, bool replace, const char* words) {
  const NextNode next = state.next();
  EXPECT_EQ(next.restart, restart) << next.words;
  EXPECT_EQ(next.replace, replace) << next.words;
  EXPECT_THAT(next.words, HasSubstr(words));
}

TEST(Outlook, AWholeClusterLetsTheNextNodeGo) {
  expect(State(), true, true, "the next node may be restarted or replaced");
}

TEST(Outlook, AnEmptyDiskHoldsEverybodyElse) {
  State state;
  state.nodes[2].ready = false;
  state.nodes[2].ring = {.epoch = 3, .belong = 128, .here = 12, .filling = true};
  state.shards[1].lacks = Strings{"c"};
  expect(state, false, false, "c started with an empty disk and has restored 12 of its 128 shards");
}

TEST(Outlook, ANodeThatIsDownOrLagsIsNamed) {
  State state;
  state.nodes[1] = {.label = "b"};
  state.shards[0].lacks = Strings{"b"};
  expect(state, false, false, "yet: b is unreachable");
  state.nodes[1] = healthy_node("b");
  expect(state, false, false, "b has not caught up");
  state.shards[0].lacks = Strings{"b (gone)"};
  expect(state, false, false, "1 shards need a voter to replace b (gone)");
  state.shards[0].lacks = Strings();
  state.shards[1].leader = "";
  expect(state, false, false, "1 shards have no leader");
}

TEST(Outlook, ADiskWaitsForTheCopiesOfTheOneBefore) {
  State state;
  state.repair.copies_left = 7;
  state.repair.shards_satisfied = 120;
  expect(state, true, false, "may be restarted, but not replaced yet: 7 blob replicas remain to be copied");
  state.repair.copies_left = 0;
  expect(state, true, false, "repair is scanning 8 of 128 shards");
}

TEST(Outlook, AShardThatTwoNodesReportCountsOnce) {
  const auto satisfied = [](std::uint64_t shard_of_c, std::uint64_t epoch_of_c) {
    std::vector<NodeStatus> nodes = State().nodes;
    for (std::uint64_t i = 0; i < nodes.size(); ++i) {
      nodes[i].repair = {{.epoch = i == 2 ? epoch_of_c : 3}, 1, 1};
      nodes[i].repair.led.emplace().insert(i == 2 ? shard_of_c : i + 1);
      nodes[i].repair.pending.emplace();
    }
    return cluster_status(nodes, 3, 2, WallTime()).repair.shards_satisfied;
  };
  EXPECT_EQ(satisfied(3, 3), 3U);
  EXPECT_EQ(satisfied(2, 3), 2U);
  EXPECT_EQ(satisfied(3, 2), 2U);
}

TEST(Outlook, APendingRingChangeHoldsDisks) {
  State state;
  state.nodes[1].ring.changes = {"c"};
  expect(state, true, false, "change to c has not been adopted");
}

TEST(Outlook, AShardBetweenTwoLeadersIsNotKnownToBeRepaired) {
  State state;
  state.repair.shards_led = state.repair.shards_satisfied = 127;
  expect(state, true, false, "repair is scanning 1 of 128 shards");
}

// With blobs on a disk that is another one, maybe.
TEST(Outlook, ANodeThatHasJustStartedHoldsDisksForAMoment) {
  State state;
  state.nodes[0].uptime_s = 3.0;
  expect(state, true, false, "a has just started");
  state.nodes[0].uptime_s = 30.0;
  expect(state, true, true, "the next node may be restarted or replaced");
}

// A node that was taken in without taking another's place leaves nobody without a quorum while it fills.
TEST(Outlook, ANodeThatLeavesHoldsOnlyDisks) {
  State state;
  state.nodes.push_back(
      {.label = "d", .uptime_s = 60, .up = true, .ready = true, .leaves = true, .ring = {.epoch = 3}});
  expect(state, true, false, "the ring is still rebalancing");
}

// The others may have to be restarted for it to be taken in; unless it is to take the place of one that they miss.
TEST(Outlook, ANodeThatWaitsToBeTakenInHoldsNobody) {
  State state;
  state.nodes.push_back({.label = "d", .uptime_s = 60, .up = true});
  expect(state, true, true, "the next node may be restarted or replaced");
  state.shards[0].lacks = Strings{"d"};
  expect(state, false, false, "d has an empty disk and is waiting for `kraken repair replace d`");
}

TEST(Outlook, FewNodesSayWhatARestartCosts) {
  State state;
  state.nodes = {healthy_node("a"), healthy_node("b")};
  expect(state, true, true, "writes pause while it is down");
  state.nodes = {healthy_node("a")};
  expect(state, true, false, "its disk holds the only copy");
}

TEST(Outlook, WhereNoPushIsTakenNothingIsPromised) {
  State state;
  state.nodes[1].takes_no_pushes = "the disk of /x is full";
  expect(state, false, false, "pushes are rejected by b");
  EXPECT_THAT(state.words(), HasSubstr("no other node may go down now (pushes are rejected by b)"));
}

TEST(Outlook, TheOnlyCopyOfABlobIsNotToBeReplaced) {
  State state;
  state.max_replica = 1;
  expect(state, true, false, "it holds the only replica");
}

TEST(Promise, SaysWhatAWholeClusterSurvives) {
  EXPECT_THAT(promise(1, 3), HasSubstr("not the loss of the disk"));
  EXPECT_THAT(promise(2, 2), HasSubstr("no write availability if either is down"));
  EXPECT_THAT(promise(3, 2), HasSubstr("any one node may be down or lose its disk"));
  EXPECT_THAT(promise(3, 2), HasSubstr("2 replicas per blob"));
  EXPECT_THAT(promise(4, 3), HasSubstr("4 nodes, 3 voters per shard, 3 for the ring"));
  EXPECT_THAT(promise(5, 3), HasSubstr("5 nodes, 3 voters per shard, 5 for the ring"));
  EXPECT_THAT(promise(5, 3), HasSubstr("shards replicated on both cannot be written"));
}

TEST(Promise, PromisesNoBlobThatIsOnOneDisk) {
  for (const std::size_t nodes : {2U, 3U, 5U}) {
    EXPECT_THAT(promise(nodes, 1),
                HasSubstr("1 replica per blob, so a node's blobs cannot be pulled while it is down"));
    EXPECT_THAT(promise(nodes, 1), Not(HasSubstr("without downtime")));
  }
}

TEST(Promise, IsTrueNow) {
  State state;
  EXPECT_EQ(promise(3, 2), state.words());
  state.repair.copies_left = 7;
  EXPECT_EQ(
      "3 nodes, 3 voters per shard: any one node may be down, but no disk may be lost yet (7 blob replicas remain to "
      "be copied); 2 replicas per blob",
      state.words());
  state.nodes[1] = {.label = "b"};
  EXPECT_EQ("3 nodes, 3 voters per shard: no other node may go down now (b is unreachable); 2 replicas per blob",
            state.words());
  state.nodes = {healthy_node("a")};
  EXPECT_EQ(promise(1, 2), state.words());
}

// It passes by itself, and comes with every start.
TEST(Promise, WaitsForThoseThatHaveNotCaughtUp) {
  State state;
  state.shards[0].lacks = Strings{"b"};
  expect(state, false, false, "yet: b has not caught up");
  EXPECT_THAT(state.words(), HasSubstr("any one node may be down as soon as all have caught up (b has not caught up)"));
  state.max_replica = 1;
  EXPECT_THAT(state.words(), HasSubstr("no other node may go down now"));
  state.nodes = {healthy_node("a"), healthy_node("b")};
  EXPECT_THAT(state.words(), HasSubstr("no write availability if either is down"));
  state.nodes[0].ready = false;
  EXPECT_THAT(state.words(), HasSubstr("no other node may go down now"));
}

}  // namespace
}  // namespace kraken::health
