// Binaries of two versions in one cluster: what is in force, who is refused, and what an entry of the future does.

#include "consensus/group/identity.h"
#include "consensus/group/log_store.h"
#include "consensus/group/runtime/transport.h"
#include "consensus/group/wire/frame.h"
#include "consensus/group/wire/handshake.h"
#include "src/net/dial.h"
#include "src/net/io.h"
#include "tests/unit/consensus/group/cluster.h"

namespace kraken::group::test {
namespace {

net::Task<Welcome> knock(std::string host, Hello hello) {
  KR_CO_TRY(net::Socket dialled, co_await net::dial(host, 14001, 5s));
  net::Stream stream(std::move(dialled));
  std::string frame, rest;
  append_frame(FrameKind::kHello, encode(hello), frame);
  KR_CO_CHECK(co_await net::write_all(stream, frame));
  KR_CO_TRY(const OwnedFrame answer, co_await read_frame(stream, rest, 10s));
  co_return decode_welcome(answer.payload);
}

/// The response of node0 to a node1 whose binary knows this version.
Welcome welcome_for(Cluster& cluster, std::uint32_t version) {
  const NodeOptions options = cluster.node_options(0);
  const Hello hello{.token = options.cluster_token,
                    .from = "node1",
                    .to = "node0",
                    .shards = options.shards,
                    .cluster_id = {},
                    .self = {.incarnation = Incarnation::random(), .boot_epoch = 1, .run = 1},
                    .knows = version};
  return net::block_on(cluster.clients().next().executor(), knock(cluster.host(0), hello)).value();
}

Result<> raise_version(Cluster& cluster, std::uint32_t version) {
  return net::block_on(cluster.clients().next().executor(), cluster.node(0).raise_version(version));
}

TEST(Versions, NewBinariesBeginWithTheirVersionAndRefuseAnOlderOne) {
  Cluster cluster;
  cluster.start_all();
  for (std::size_t i = 0; i < 3; ++i) {
    const Rollout rollout = cluster.node(i).membership().rollout;
    EXPECT_EQ(rollout.version, kKnownVersion);
    EXPECT_EQ(rollout.next, kKnownVersion);
    EXPECT_TRUE(rollout.waits_for.empty());
  }
  ASSERT_TRUE(raise_version(cluster, kKnownVersion)) << "there is nothing to do";

  const Welcome refused = welcome_for(cluster, kPreviousVersion);
  EXPECT_FALSE(refused.accepted);
  EXPECT_TRUE(refused.reason.contains("than the cluster needs since `kraken rollout finish`")) << refused.reason;
  EXPECT_TRUE(refused.ring.empty()) << "which it could not read, and would say that instead of the reason";
}

// To skip it would make the rows differ for good; to end the process would take every other shard with it, at each
// start again.
TEST(Versions, ACommandOfTheFutureStopsThatReplicaAndNothingElse) {
  Cluster cluster;
  cluster.start_all();
  cluster.machine(0).old = true;
  EXPECT_EQ(cluster.propose(1, kShard, "add x").value(), "1");
  ASSERT_TRUE(cluster.eventually([&] { return !cluster.node(0).status(kShard).fenced.empty(); }));
  const ShardStatus halted = cluster.node(0).status(kShard);
  EXPECT_NE(halted.fenced.find("was written by a newer release: a command of type 99"), std::string::npos)
      << halted.fenced;
  EXPECT_NE(halted.fenced.find("Install the binary that the other nodes run"), std::string::npos) << halted.fenced;
  EXPECT_FALSE(cluster.node(0).release(kShard)) << "no word of an operator makes it known";

  // Others answer for it, also where it led; the node's other shards go on.
  EXPECT_EQ(cluster.propose(0, kShard, "add x").value(), "2");
  EXPECT_EQ(cluster.query(0, kShard, "get x").value(), "2");
  EXPECT_TRUE(cluster.propose(0, kOther, "put y 1"));
  EXPECT_TRUE(
      cluster.eventually([&] { return cluster.node(0).status(kOther).leader_heard < 5s && cluster.node(0).ready(); }));
  EXPECT_NE(cluster.leader(kShard), 0U);
  EXPECT_LT(cluster.node(0).status(kShard).applied, cluster.node(1).status(kShard).applied);

  // With the newer binary it goes on where it stopped.
  cluster.stop(0);
  ASSERT_TRUE(cluster.start(0));
  cluster.wait_ready(0);
  EXPECT_TRUE(cluster.eventually([&] { return cluster.query(0, kShard, "get x", Read::kLocal).value_or("") == "2"; }));
  EXPECT_TRUE(cluster.node(0).status(kShard).fenced.empty());
  const std::uint64_t index = cluster.node(1).status(kShard).applied;
  ASSERT_TRUE(cluster.eventually([&] { return cluster.node(0).status(kShard).applied >= index; }));
  EXPECT_TRUE(cluster.eventually([&] {
    return cluster.node(0).status(kShard).digest == cluster.node(1).status(kShard).digest;
  })) << "the rows are equal";
}

/// As if another binary had left the stopped node's folder.
void put_into_force(kv::Store& store, std::uint32_t version) {
  SystemState state = decode_system_state(store.get(kv::Family::kRaft, system_copy_key()).value().value()).value();
  state.feature_version = version;
  kv::Batch batch;
  batch.put(kv::Family::kRaft, system_copy_key(), encode(state));
  batch.put(kv::Family::kSession, system_state_key(), encode(state));
  ASSERT_TRUE(store.write(batch, kv::Durability::kSynced));
}

void restart_at(Cluster& cluster, std::uint32_t version, std::size_t running) {
  for (std::size_t i = 0; i < 3; ++i) cluster.stop(i);
  for (std::size_t i = 0; i < 3; ++i) put_into_force(cluster.store(i), version);
  for (std::size_t i = 0; i < running; ++i) ASSERT_TRUE(cluster.start(i));
  for (std::size_t i = 0; i < running; ++i) cluster.wait_ready(i);
}

TEST(Versions, APeerBelowThePreviousVersionIsRefusedWhateverIsInForce) {
  Cluster cluster;
  cluster.start_all();
  restart_at(cluster, kPreviousVersion - 1, 3);
  for (std::uint32_t version = kFirstVersion; version < kPreviousVersion; ++version) {
    const Welcome refused = welcome_for(cluster, version);
    EXPECT_FALSE(refused.accepted);
    EXPECT_TRUE(refused.reason.contains("stop all nodes, install this release on each")) << refused.reason;
    EXPECT_TRUE(refused.ring.empty());
  }
}

TEST(Versions, TheRaiseToThePreviousVersionWaitsForEveryMemberAndGoesNoFurther) {
  Cluster cluster;
  cluster.start_all();
  restart_at(cluster, kFirstVersion, 2);
  const Rollout waiting = cluster.node(0).membership().rollout;
  EXPECT_EQ(waiting.next, kPreviousVersion);
  EXPECT_EQ(waiting.waits_for, std::vector<std::string>{"node2 is unreachable from node0"});
  EXPECT_EQ(raise_version(cluster, kPreviousVersion).error().code, Code::kConflict);

  ASSERT_TRUE(cluster.start(2));
  ASSERT_TRUE(cluster.eventually([&] { return raise_version(cluster, kPreviousVersion).has_value(); }));
  ASSERT_TRUE(raise_version(cluster, kPreviousVersion)) << "as another node may ask at the same time";
  const Rollout raised = cluster.node(0).membership().rollout;
  EXPECT_EQ(raised.version, kPreviousVersion);
  EXPECT_EQ(raised.next, kKnownVersion);
}

TEST(Versions, TheEntryThatRaisesTheVersionEndsAnOlderBinaryInsteadOfBeingSkipped) {
  Cluster cluster({.nodes = 1});
  cluster.start_all();
  cluster.stop(0);
  put_into_force(cluster.store(0), kFirstVersion);
  ASSERT_TRUE(cluster.start(0));
  cluster.wait_ready(0);
  ASSERT_EQ(cluster.node(0).membership().rollout.version, kFirstVersion);
  ASSERT_TRUE(raise_version(cluster, kKnownVersion));
  EXPECT_EQ(cluster.node(0).membership().rollout.version, kKnownVersion);
  const ShardStatus status = cluster.node(0).status(kSystemShard);
  cluster.stop(0);
  std::size_t raised = 0;
  const auto entries =
      read_entries(cluster.store(0), kSystemShard, raft::Index{status.first}, raft::Index{status.last}, 1 << 20);
  ASSERT_TRUE(entries);
  for (const raft::Entry& entry : *entries) {
    if (entry.kind != raft::Kind::kData) continue;
    const Envelope envelope = decode_envelope(*entry.data).value();
    if (!raises_version(envelope.command)) continue;
    ++raised;
    EXPECT_EQ(envelope.kind, Envelope::Kind::kLaterCommand);
  }
  EXPECT_EQ(raised, 1U);
}

TEST(Versions, AFolderOfANewerClusterIsRefusedInASentence) {
  Cluster cluster({.nodes = 1});
  cluster.start_all();
  cluster.stop(0);
  put_into_force(cluster.store(0), kKnownVersion + 1);
  const auto started = cluster.start(0);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Code::kUnsupported);
  EXPECT_NE(started.error().detail.find("start the binary that the other nodes run"), std::string::npos)
      << started.error().detail;
}

}  // namespace
}  // namespace kraken::group::test
