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

constexpr ShardId kShard{1}, kOther{2};

net::Task<Welcome> knock(std::string host, Hello hello) {
  KR_CO_TRY(net::Socket dialled, co_await net::dial(host, 14001, 5s));
  net::Stream stream(std::move(dialled));
  std::string frame, rest;
  append_frame(FrameKind::kHello, encode(hello), frame);
  KR_CO_CHECK(co_await net::write_all(stream, frame));
  KR_CO_TRY(const OwnedFrame answer, co_await read_frame(stream, rest, 10s));
  co_return decode_welcome(answer.payload);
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
  const auto finished = net::block_on(cluster.clients().next().executor(), cluster.node(0).finish_rollout());
  ASSERT_TRUE(finished) << "there is nothing to do";
  EXPECT_EQ(*finished, kKnownVersion);

  const NodeOptions options = cluster.node_options(0);
  const Hello hello{.token = options.cluster_token,
                    .from = "node1",
                    .to = "node0",
                    .shards = options.shards,
                    .cluster_id = {},
                    .self = {.incarnation = Incarnation::random(), .boot_epoch = 1, .run = 1},
                    .knows = kFirstVersion};
  const Welcome refused = net::block_on(cluster.clients().next().executor(), knock(cluster.host(0), hello)).value();
  EXPECT_FALSE(refused.accepted);
  EXPECT_NE(refused.reason.find("node1 runs an older binary (version 1)"), std::string::npos) << refused.reason;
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

TEST(Versions, TheEntryThatRaisesTheVersionEndsAnOlderBinaryInsteadOfBeingSkipped) {
  Cluster cluster({.nodes = 1});
  cluster.start_all();
  cluster.stop(0);
  put_into_force(cluster.store(0), kFirstVersion);
  ASSERT_TRUE(cluster.start(0));
  cluster.wait_ready(0);
  ASSERT_EQ(cluster.node(0).membership().rollout.version, kFirstVersion);
  ASSERT_TRUE(net::block_on(cluster.clients().next().executor(), cluster.node(0).finish_rollout()));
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
    EXPECT_EQ(envelope.kind, Envelope::Kind::kLaterCommand) << "version 1 knows the kinds 1 and 2";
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
