// The algorithm that moves shards, against a model of the core: changes go through enter() and leave() as the core has it.

#include "consensus/group/placement/reconcile.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "consensus/group/placement/removal.h"
#include "consensus/raft/quorum.h"
#include "src/base/rng.h"

namespace kraken::group {
namespace {

using namespace std::chrono_literals;
using raft::replica_id;
using raft::ReplicaId;
using Kind = MoveAction::Kind;

raft::ConfState conf_of(std::initializer_list<std::uint32_t> members) {
  raft::ConfState conf;
  std::uint64_t next = 1;
  for (const std::uint32_t number : members) conf.voters.push_back(replica_id(number, next++));
  conf.next_replica = next;
  conf.placement_epoch = 1;
  return conf;
}

/// A shard whose changes commit at once and whose followers have everything, unless told otherwise.
struct Shard {
  ShardView view;
  Placement target;
  MoveMemory memory;
  Duration now{};
  std::vector<raft::ConfState> history;
  std::map<std::uint32_t, raft::Index> lags;  // match of members that are behind
  std::set<std::uint32_t> silent;

  Shard(std::initializer_list<std::uint32_t> members, std::vector<std::uint32_t> wanted, std::uint64_t epoch = 2) {
    view.serving = true;
    view.conf = conf_of(members);
    view.conf_index = raft::Index{5};
    view.commit = raft::Index{100};
    view.self = view.conf.voters.front();
    target = {.epoch = epoch, .voters = std::move(wanted), .learners = {}};
    history.push_back(view.conf);
    see();
  }
  void see() {
    view.peers.clear();
    for (const ReplicaId id : raft::members(view.conf)) {
      const std::uint32_t number = raft::member_of(id);
      if (id == view.self) continue;
      view.peers.push_back({.id = id, .match = lags.contains(number) ? lags[number] : view.commit, .answers = !silent.contains(number), .snapshot = false});
    }
  }
  MoveAction turn(const std::function<bool(std::uint32_t)>& may_add = {}) {
    now += 50ms;
    see();
    MoveAction action = reconcile(view, target, {}, may_add, memory, now);
    if (action.kind == Kind::kTransfer) view.self = action.to;
    if (action.kind != Kind::kChange) return action;
    EXPECT_TRUE(raft::well_formed(action.target));
    EXPECT_TRUE(raft::allocates_fresh_ids(view.conf, action.target));
    for (raft::ConfState next = raft::enter(view.conf, action.target);; next = raft::leave(next)) {
      view.conf = next;
      view.commit = view.commit + 1;
      view.conf_index = view.commit;
      history.push_back(next);
      if (!next.joint()) break;
    }
    // A leader that is no voter any more steps down; some voter is elected.
    if (!raft::contains(view.conf.voters, view.self)) view.self = view.conf.voters.front();
    return action;
  }
  bool settle(int turns = 100) {
    for (int i = 0; i < turns; ++i)
      if (turn().phase.empty() && at_target(view, target)) return true;
    return false;
  }
};

std::vector<std::uint32_t> members_of(const std::vector<ReplicaId>& ids) {
  std::vector<std::uint32_t> out;
  for (const ReplicaId id : ids) out.push_back(raft::member_of(id));
  std::ranges::sort(out);
  return out;
}

TEST(Reconcile, NothingMovesWhenAllIsWhereItShouldBe) {
  Shard shard({1, 2, 3}, {3, 1, 2});
  const MoveAction action = shard.turn();
  EXPECT_EQ(action.kind, Kind::kNothing);
  EXPECT_EQ(action.phase, "");
  EXPECT_EQ(action.percent, 100u);
  EXPECT_TRUE(at_target(shard.view, shard.target));
}

TEST(Reconcile, OnlyALeaderThatServesAndKnowsTheRingActs) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.view.serving = false;
  EXPECT_EQ(shard.turn().kind, Kind::kNothing);
  shard.view.serving = true;
  shard.view.conf_index = shard.view.commit + 1;
  EXPECT_EQ(shard.turn().kind, Kind::kNothing) << "a change is under way";
  shard.view.conf_index = shard.view.commit;
  shard.view.conf.placement_epoch = 3;
  EXPECT_EQ(shard.turn().kind, Kind::kNothing) << "its ring is an old one";
  shard.view.conf.placement_epoch = 1;
  shard.view.conf.outgoing = shard.view.conf.voters;
  EXPECT_EQ(shard.turn().kind, Kind::kNothing) << "joint: the core leaves it by itself";
}

TEST(Reconcile, OneReplicaIsSwappedByLearnerJointAndRemoval) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  EXPECT_EQ(shard.turn().phase, "adding");
  EXPECT_EQ(shard.view.conf.learners, std::vector{replica_id(4, 4)});
  EXPECT_EQ(shard.view.conf.next_replica, 5u);
  EXPECT_EQ(shard.view.conf.placement_epoch, 2u);
  const MoveAction joint = shard.turn();
  EXPECT_EQ(joint.phase, "joint");
  EXPECT_EQ(joint.adding, std::vector<std::uint32_t>{4});
  EXPECT_EQ(joint.removing, std::vector<std::uint32_t>{3});
  EXPECT_EQ(members_of(shard.view.conf.voters), (std::vector<std::uint32_t>{1, 2, 4}));
  EXPECT_EQ(members_of(shard.view.conf.learners), std::vector<std::uint32_t>{3}) << "still fed until the change is done";
  EXPECT_EQ(shard.turn().phase, "removing");
  EXPECT_TRUE(at_target(shard.view, shard.target));
  EXPECT_EQ(shard.turn().phase, "");
}

TEST(Reconcile, ALearnerIsPromotedOnlyOnceItHasCaughtUp) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.lags[4] = raft::Index{0};
  shard.turn();
  for (int i = 0; i < 20; ++i) EXPECT_EQ(shard.turn().phase, "catching up");
  EXPECT_EQ(shard.turn().behind, 101u);
  // The round takes longer than an election: another one, until it is quick.
  shard.lags[4] = raft::Index{101};
  shard.view.commit = raft::Index{5000};
  EXPECT_EQ(shard.turn().phase, "catching up");
  shard.lags[4] = raft::Index{5000};
  shard.view.commit = raft::Index{5100};
  EXPECT_EQ(shard.turn().phase, "joint");
}

TEST(Reconcile, ALearnerThatStoppedAnsweringIsNotPromoted) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.silent.insert(4);
  shard.turn();
  for (int i = 0; i < 5; ++i) EXPECT_EQ(shard.turn().kind, Kind::kNothing);
}

TEST(Reconcile, ALearnerWithoutProgressIsDroppedAndItsNodeLeftAloneForAWhile) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.lags[4] = raft::Index{7};
  shard.turn();
  shard.turn();
  shard.now += 11min;
  EXPECT_EQ(shard.turn().phase, "gives up a replica that does not catch up");
  EXPECT_TRUE(shard.view.conf.learners.empty());
  EXPECT_EQ(shard.turn().phase, "waits before it tries a node again");
  shard.now += 11min;
  shard.lags.clear();
  EXPECT_EQ(shard.turn().phase, "adding");
  EXPECT_EQ(shard.view.conf.learners, std::vector{replica_id(4, 5)}) << "under a new id";
  EXPECT_TRUE(shard.settle());
}

TEST(Reconcile, ALeaderThatIsNotWantedHandsOverFirst) {
  Shard shard({1, 2, 3}, {2, 3, 4});
  shard.turn();
  const MoveAction action = shard.turn();
  EXPECT_EQ(action.kind, Kind::kTransfer);
  EXPECT_NE(raft::member_of(action.to), 1u);
  EXPECT_NE(raft::member_of(action.to), 4u) << "a learner cannot be elected";
  EXPECT_TRUE(shard.settle());
}

TEST(Reconcile, AllVotersCanBeExchanged) {
  Shard shard({1}, {2});
  EXPECT_TRUE(shard.settle());
  EXPECT_EQ(members_of(shard.view.conf.voters), std::vector<std::uint32_t>{2});
  Shard three({1, 2, 3}, {4, 5, 6});
  EXPECT_TRUE(three.settle());
}

TEST(Reconcile, AJointChangeWaitsForAMajorityOfTheNewVoters) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.turn();
  shard.silent = {2, 4};
  for (int i = 0; i < 5; ++i) EXPECT_EQ(shard.turn().kind, Kind::kNothing);
  shard.silent.clear();
  EXPECT_TRUE(shard.settle());
}

TEST(Reconcile, AReplacedNodesOldReplicaGoesThoughNobodyAnswersForIt) {
  Shard shard({1, 2, 3}, {1, 2, 4});  // 4: the new folder of the same label
  shard.silent.insert(3);
  EXPECT_TRUE(shard.settle());
}

TEST(Reconcile, ATargetThatChangesMeanwhileLeavesNoReplicaBehind) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  shard.lags[4] = raft::Index{1};
  shard.turn();
  shard.target = {.epoch = 3, .voters = {1, 2, 5}, .learners = {}};
  EXPECT_EQ(shard.turn().phase, "removing");
  EXPECT_TRUE(shard.settle());
  EXPECT_EQ(members_of(raft::members(shard.view.conf)), (std::vector<std::uint32_t>{1, 2, 5}));
}

TEST(Reconcile, ARemovedNodeThatComesBackGetsANewId) {
  Shard shard({1, 2, 3}, {1, 2});
  ASSERT_TRUE(shard.settle());
  shard.target = {.epoch = 3, .voters = {1, 2, 3}, .learners = {}};
  ASSERT_TRUE(shard.settle());
  EXPECT_TRUE(raft::contains(shard.view.conf.voters, replica_id(3, 4)));
}

TEST(Reconcile, NoReplicaIsAddedWhereThereIsNoRoom) {
  Shard shard({1, 2, 3}, {1, 2, 4});
  EXPECT_EQ(shard.turn([](std::uint32_t) { return false; }).phase, "waits for room on a node");
  EXPECT_TRUE(shard.view.conf.learners.empty());
  EXPECT_TRUE(shard.settle());
}

TEST(Reconcile, GroupZeroKeepsEverybodyElseAsLearner) {
  Shard shard({1, 2, 3}, {1, 2, 3});
  shard.target.learners = {4, 5};
  EXPECT_TRUE(shard.settle());
  EXPECT_EQ(members_of(shard.view.conf.learners), (std::vector<std::uint32_t>{4, 5}));
  shard.target = {.epoch = 3, .voters = {1, 2, 3, 4, 5}, .learners = {}};
  EXPECT_TRUE(shard.settle());
  shard.target = {.epoch = 4, .voters = {1, 2, 3}, .learners = {4}};
  EXPECT_TRUE(shard.settle());
  EXPECT_EQ(members_of(shard.view.conf.learners), std::vector<std::uint32_t>{4});
}

// kraken_sim 1160: a node that was taken in while it did not answer stayed without the system group's log until the next leader.
TEST(Reconcile, AWantedLearnerThatCouldNotBeAddedIsNotForgotten) {
  Shard shard({1, 2, 3}, {1, 2, 3});
  shard.target.learners = {4};
  EXPECT_EQ(shard.turn([](std::uint32_t) { return false; }).phase, "a learner is missing");
  EXPECT_FALSE(at_target(shard.view, shard.target));
  EXPECT_EQ(shard.turn().phase, "adding");
  EXPECT_TRUE(at_target(shard.view, shard.target));
}

// kraken_sim 1647: with the last data shard in place the node that left counted as dead, and was not listened to any more, while it was
// still one of two voters of the system group that lived.
TEST(Reconcile, NoShardIsSatisfiedBeforeTheSystemGroupDoesWithoutWhoLeaves) {
  SystemState state;
  for (std::uint32_t number = 1; number <= 4; ++number) {
    RingNode& row = state.nodes.emplace_back();
    row.label = fmt::format("n{}", number);
    row.member = number;
  }
  Shard system({1, 2, 3}, {1, 2, 4});
  std::uint64_t applied = state.revision = 7;
  const auto may = [&] { return votes_are_of_the_ring(state, applied, system.view.conf, system.view.conf_index <= system.view.commit); };
  EXPECT_TRUE(may()) << "nobody leaves";
  state.nodes[2].state = NodeState::kLeaving;
  EXPECT_FALSE(may());
  EXPECT_EQ(system.turn().phase, "adding");
  EXPECT_FALSE(may());
  EXPECT_EQ(system.turn().phase, "joint");
  EXPECT_TRUE(may()) << "it is still fed as a learner, and nobody needs its vote";
  system.view.conf_index = system.view.commit + 1;
  EXPECT_FALSE(may()) << "may still be taken back";
  system.view.conf_index = system.view.commit;
  system.view.conf.outgoing = {replica_id(3, 3)};
  EXPECT_FALSE(may());
  system.view.conf.outgoing.clear();
  EXPECT_TRUE(may());
  applied = 6;
  EXPECT_FALSE(may()) << "its configuration may be older than the ring";
  applied = 7;
  system.view.conf = {};
  EXPECT_FALSE(may()) << "a replica that has nothing yet (kraken_sim 301594)";
}

// Ring.ANodeThatWasAwayWhileAllOthersWereReplacedHearsOfItFromThem, now and then: the ring was said to be settled before the system group
// had given the vote of the replaced disk to the new one, and with the next disk it had no quorum.
TEST(Reconcile, NoShardIsSatisfiedWhileTheSystemGroupCountsOnAReplacedDisk) {
  SystemState state;
  for (std::uint32_t number = 1; number <= 4; ++number) {
    RingNode& row = state.nodes.emplace_back();
    row.label = fmt::format("n{}", number % 4);
    row.member = number;
  }
  state.nodes[0].label = state.nodes[3].label = "replaced";
  state.nodes[0].state = NodeState::kDead;
  state.revision = 7;
  Shard system({1, 2, 3}, {4, 2, 3});
  const auto may = [&] { return votes_are_of_the_ring(state, 7, system.view.conf, true); };
  EXPECT_FALSE(may());
  EXPECT_EQ(system.turn().phase, "adding");
  EXPECT_FALSE(may());
  EXPECT_TRUE(system.settle());
  EXPECT_TRUE(may());
}

/// Two majorities, one of each configuration, always share a voter.
bool overlap(const raft::ConfState& a, const raft::ConfState& b) {
  const auto quorums = [](const raft::ConfState& conf) {
    std::vector<std::set<ReplicaId>> out;
    const std::vector<ReplicaId> all = raft::members(conf);
    for (unsigned mask = 1; mask < 1u << all.size(); ++mask) {
      const auto vote = [&](ReplicaId id) { return std::optional<bool>((mask >> (std::ranges::find(all, id) - all.begin()) & 1) != 0); };
      if (raft::tally(conf, vote) != raft::Tally::kWon) continue;
      std::set<ReplicaId> quorum;
      for (std::size_t i = 0; i < all.size(); ++i)
        if (mask >> i & 1) quorum.insert(all[i]);
      out.push_back(std::move(quorum));
    }
    return out;
  };
  for (const auto& one : quorums(a))
    for (const auto& other : quorums(b))
      if (std::ranges::none_of(one, [&](ReplicaId id) { return other.contains(id); })) return false;
  return true;
}

// Whatever rings follow one another, in whatever state of the nodes: it ends at the last one, quorums of neighbouring
// configurations overlap, and no id is given twice.
TEST(Reconcile, RandomRingsAreReachedAndEveryStepOverlapsTheNext) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Rng rng(seed);
    Shard shard({1, 2, 3}, {1, 2, 3});
    for (std::uint64_t epoch = 2; epoch < 7; ++epoch) {
      std::set<std::uint32_t> wanted;
      const std::size_t count = 1 + rng.next() % 3;
      while (wanted.size() < count) wanted.insert(static_cast<std::uint32_t>(1 + rng.next() % 5));
      shard.target = {.epoch = epoch, .voters = {wanted.begin(), wanted.end()}, .learners = {}};
      for (std::uint64_t i = rng.next() % 12; i > 0; --i) {
        shard.silent.clear();
        if (rng.next() % 2) shard.silent.insert(static_cast<std::uint32_t>(1 + rng.next() % 5));
        shard.turn();
        if (rng.next() % 5 == 0) shard.memory = {};  // another leader
      }
    }
    shard.silent.clear();
    ASSERT_TRUE(shard.settle()) << "seed " << seed;
    std::map<std::uint64_t, std::uint32_t> given;
    for (std::size_t i = 0; i < shard.history.size(); ++i) {
      for (const ReplicaId id : raft::members(shard.history[i])) {
        const auto [slot, fresh] = given.emplace(raft::sequence_of(id), raft::member_of(id));
        EXPECT_EQ(slot->second, raft::member_of(id)) << "seed " << seed;
      }
      if (i == 0) continue;
      EXPECT_TRUE(overlap(shard.history[i - 1], shard.history[i])) << "seed " << seed << " step " << i;
    }
  }
}

}  // namespace
}  // namespace kraken::group
