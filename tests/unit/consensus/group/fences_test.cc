// Who must not serve or lead: replicas whose rows differ, nodes whose disk stalls or that are being stopped.

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <thread>

#include "src/base/metrics.h"
#include "src/net/scope.h"
#include "tests/unit/consensus/group/cluster.h"
#include "tests/unit/consensus/group/stall_store.h"

namespace kraken::group::test {
namespace {

ClusterOptions quick_digests() {
  ClusterOptions options;
  options.timings.digests = 100ms;
  return options;
}

/// One put that the node's memory garbles.
void diverge(Cluster& cluster, std::size_t odd) {
  cluster.machine(odd).flip = true;
  ASSERT_TRUE(cluster.propose(odd, kShard, "put k value"));
  EXPECT_TRUE(Cluster::eventually([&] {
    const ShardStatus status = cluster.node(odd).status(kShard);
    return status.applied == status.last && status.applied == cluster.node((odd + 1) % 2).status(kShard).last;
  }));
  cluster.machine(odd).flip = false;
}
bool fenced(Cluster& cluster, std::size_t i) { return !cluster.node(i).status(kShard).fenced.empty(); }

class Odd : public ::testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(, Odd, ::testing::Bool(), [](const auto& leads) { return leads.param ? "Leader" : "Follower"; });

TEST_P(Odd, AReplicaWhoseRowsDifferIsFencedAndTheOthersGoOn) {
  Cluster cluster(quick_digests());
  cluster.start_all();
  ASSERT_TRUE(cluster.propose(0, kShard, "put before 1"));
  const std::size_t odd = (cluster.leader(kShard) + (GetParam() ? 0 : 1)) % 3;
  diverge(cluster, odd);
  ASSERT_TRUE(Cluster::eventually([&] { return fenced(cluster, odd); }));
  const std::string why = cluster.node(odd).status(kShard).fenced;
  EXPECT_NE(why.find("2 of 3 replicas"), std::string::npos) << why;
  EXPECT_NE(why.find("kraken repair"), std::string::npos) << why;
  EXPECT_FALSE(cluster.node(odd).local(kShard));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.leader(kShard) != odd; })) << "it hands leadership on";
  EXPECT_GE(metrics::gauge("kr_raft_digest_mismatch", "").value(), 1);
  for (std::size_t i = 0; i < 3; ++i) {
    // Also at the fenced node, and also without a quorum's word: from another's rows.
    EXPECT_EQ(cluster.query(i, kShard, "get k").value(), "value");
    EXPECT_EQ(cluster.query(i, kShard, "get k", Read::kLocal).value(), "value");
    EXPECT_TRUE(cluster.propose(i, kShard, fmt::format("put after {}", i)));
    EXPECT_EQ(fenced(cluster, i), i == odd);
    EXPECT_TRUE(cluster.node(i).status(ShardId{2}).fenced.empty()) << "other shards are not concerned";
  }
  EXPECT_TRUE(cluster.node(odd).ready()) << "it serves the other shards";
  // It is known after a restart, before anything was compared.
  cluster.stop(odd);
  ASSERT_TRUE(cluster.start(odd));
  EXPECT_TRUE(fenced(cluster, odd));
  EXPECT_FALSE(cluster.node(odd).local(kShard));
  EXPECT_EQ(cluster.query(odd, kShard, "get k", Read::kLocal).value(), "value");
}

TEST(Digests, EqualReplicasAreNotFenced) {
  Cluster cluster(quick_digests());
  cluster.start_all();
  metrics::Counter& compared = metrics::counter("kr_raft_digests_compared_total", "");
  const double before = compared.value();
  for (int round = 0; compared.value() < before + 60 && round < 2000; ++round)
    ASSERT_TRUE(cluster.propose(static_cast<std::size_t>(round % 3), kShard, fmt::format("put k{} {}", round % 7, round)));
  EXPECT_TRUE(Cluster::eventually([&] { return compared.value() >= before + 60; }));
  for (std::size_t i = 0; i < 3; ++i)
    for (const ShardStatus& status : cluster.node(i).status()) {
      EXPECT_TRUE(status.fenced.empty()) << status.fenced;
      EXPECT_EQ(status.digest.size(), 32U);
    }
  EXPECT_TRUE(Cluster::eventually([&] {
    const ShardStatus first = cluster.node(0).status(kShard);
    for (std::size_t i = 1; i < 3; ++i) {
      const ShardStatus other = cluster.node(i).status(kShard);
      if (other.digest_index != first.digest_index || other.digest != first.digest) return false;
    }
    return true;
  }));
}

TEST(Digests, TheChainGoesOnAfterARestart) {
  Cluster cluster({.kind = Kind::kRocks, .timings = quick_digests().timings});
  cluster.start_all();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(cluster.propose(0, kShard, fmt::format("put k{} v", i)));
  const std::size_t restarted = (cluster.leader(kShard) + 1) % 3;
  cluster.kill(restarted);
  ASSERT_TRUE(cluster.propose((restarted + 1) % 3, kShard, "put while away"));
  ASSERT_TRUE(cluster.start(restarted));
  cluster.wait_ready(restarted);
  EXPECT_TRUE(Cluster::eventually([&] {
    const ShardStatus one = cluster.node(restarted).status(kShard), other = cluster.node((restarted + 1) % 3).status(kShard);
    return one.digest_index == other.digest_index && one.digest == other.digest;
  }));
}

TEST(Digests, OfTwoThatDifferNeitherServesUntilOneIsReleased) {
  ClusterOptions options = quick_digests();
  options.nodes = 2;
  Cluster cluster(options);
  cluster.start_all();
  diverge(cluster, 0);
  ASSERT_TRUE(Cluster::eventually([&] { return fenced(cluster, 0) && fenced(cluster, 1); }));
  EXPECT_NE(cluster.node(0).status(kShard).fenced.find("No majority"), std::string::npos);
  for (std::size_t i = 0; i < 2; ++i) {
    EXPECT_FALSE(cluster.query(i, kShard, "get k", Read::kLinearizable, 300ms));
    EXPECT_FALSE(cluster.query(i, kShard, "get k", Read::kLocal, 300ms));
    EXPECT_TRUE(cluster.query(i, ShardId{2}, "get k"));
  }
  EXPECT_TRUE(cluster.node(1).release(kShard));
  EXPECT_FALSE(cluster.node(1).release(kShard)) << "it is not fenced any more";
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.query(0, kShard, "get k", Read::kLinearizable, 1s).has_value(); }));
  EXPECT_EQ(cluster.query(0, kShard, "get k").value(), "value");
  EXPECT_TRUE(cluster.propose(0, kShard, "put k 2"));
}

TEST(Digests, WithTheThirdAwayNobodyServesAndItsReturnDecides) {
  Cluster cluster(quick_digests());
  cluster.start_all();
  const std::size_t odd = cluster.leader(kShard), away = (odd + 1) % 3, right = (odd + 2) % 3;
  cluster.kill(away);
  cluster.machine(odd).flip = true;
  ASSERT_TRUE(cluster.propose(odd, kShard, "put k value"));
  ASSERT_TRUE(Cluster::eventually([&] { return fenced(cluster, odd) && fenced(cluster, right); }));
  cluster.machine(odd).flip = false;
  ASSERT_TRUE(cluster.start(away));
  ASSERT_TRUE(Cluster::eventually([&] { return !fenced(cluster, right); }));
  EXPECT_TRUE(fenced(cluster, odd));
  EXPECT_FALSE(fenced(cluster, away));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(cluster.query(i, kShard, "get k").value(), "value");
}

// ---- disks that stall

struct Stalling {
  explicit Stalling(Timings timings = {}, std::size_t nodes = 3) {
    ClusterOptions options;
    options.nodes = nodes;
    options.timings = timings;
    options.wrap = [this](std::unique_ptr<kv::Store> inner) {
      auto store = std::make_unique<StallStore>(std::move(inner));
      stores.push_back(store.get());
      return store;
    };
    cluster = std::make_unique<Cluster>(options);
    cluster->start_all();
  }
  ~Stalling() {
    for (StallStore* store : stores) store->stall(false);
  }
  std::vector<StallStore*> stores;  // by node
  std::unique_ptr<Cluster> cluster;
};

Timings short_stall() {
  Timings timings;
  timings.disk_stall = 300ms;
  return timings;
}

TEST(DiskStall, TheLeaderHandsOffAndTheOthersGoOnAndItComesBack) {
  Stalling stalling(short_stall());
  Cluster& cluster = *stalling.cluster;
  ASSERT_TRUE(cluster.propose(0, kShard, "put a 1"));
  const std::size_t sick = cluster.leader(kShard), other = (sick + 1) % 3;
  stalling.stores[sick]->stall(true);
  // Not acknowledged by the stalled disk, but by the two others: the leader's own sync is not needed for a quorum.
  ASSERT_TRUE(cluster.propose(other, kShard, "put b 2"));
  EXPECT_TRUE(Cluster::eventually([&] {
    for (std::uint16_t shard = 0; shard <= 4; ++shard)
      if (cluster.node(sick).status(ShardId{shard}).is_leader) return false;
    return true;
  })) << "it leads nothing any more";
  ASSERT_TRUE(cluster.propose(other, kShard, "put c 3"));
  EXPECT_EQ(cluster.query(other, kShard, "get b").value(), "2");
  stalling.stores[sick]->stall(false);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.query(sick, kShard, "get c", Read::kLocal).value() == "3"; }));
  // Leadership comes back to where the ring prefers it.
  EXPECT_TRUE(Cluster::eventually([&] {
    for (const ShardStatus& status : cluster.node(sick).status())
      if (status.voters.front() == cluster.members()[sick].label && !status.serving) return false;
    return true;
  }));
}

TEST(DiskStall, AFollowerGetsItsResultBeforeTheLeaderHasSynced) {
  Timings timings;
  timings.disk_stall = 25s;
  Stalling stalling(timings);
  Cluster& cluster = *stalling.cluster;
  const auto at_home = [&] {
    const ShardStatus status = cluster.node(0).status(kShard);
    return !status.voters.empty() && status.leader == status.voters.front() &&
           cluster.node(cluster.leader(kShard)).status(kShard).serving;
  };
  ASSERT_TRUE(Cluster::eventually(at_home));
  const std::size_t slow = cluster.leader(kShard), other = (slow + 1) % 3;
  stalling.stores[slow]->stall(true);
  EXPECT_TRUE(cluster.propose(other, kShard, "put a 1"));  // It also opens a session.
  EXPECT_TRUE(cluster.propose(other, kShard, "put a 2"));
  EXPECT_EQ(cluster.query(other, kShard, "get a").value(), "2");
  EXPECT_TRUE(cluster.node(slow).status(kShard).is_leader);
}

/// The term of each shard, once all are led by whom the ring prefers: nothing gives a leadership back any more.
std::map<std::uint16_t, std::uint64_t> terms_at_home(Cluster& cluster) {
  std::map<std::uint16_t, std::uint64_t> terms;
  EXPECT_TRUE(Cluster::eventually([&] {
    for (std::size_t i = 0; i < 3; ++i)
      for (const ShardStatus& status : cluster.node(i).status()) {
        if (status.leader != status.voters.front()) return false;
        terms[status.shard.value()] = status.term;
      }
    return true;
  }));
  return terms;
}

TEST(DiskStall, NobodyGivesLeadershipToAStalledDisk) {
  Stalling stalling(short_stall());
  Cluster& cluster = *stalling.cluster;
  terms_at_home(cluster);
  const std::size_t sick = cluster.leader(kShard), other = (sick + 1) % 3;
  stalling.stores[sick]->stall(true);
  ASSERT_TRUE(cluster.propose(other, kShard, "put a 1"));
  EXPECT_TRUE(Cluster::eventually([&] { return !cluster.node(sick).status(kShard).is_leader; }));
  const std::size_t leader = cluster.leader(kShard);
  const std::uint64_t term = cluster.node(leader).status(kShard).term;
  const metrics::Counter& transfers = metrics::counter("kraken_raft_transfers_total", "");
  const double before = transfers.value();
  cluster.node(leader).transfer(kShard, cluster.members()[sick].label);
  // Longer than it takes until leadership is given back to whom the ring prefers. A transfer that is tried stops proposals.
  const MonotonicTime until = system_clock().monotonic() + 5s;
  while (system_clock().monotonic() < until) ASSERT_TRUE(cluster.propose(leader, kShard, "put a 2"));
  EXPECT_EQ(cluster.node(leader).status(kShard).term, term) << "the same leader all the time";
  EXPECT_EQ(transfers.value(), before);
}

// As storage does that the nodes share: whoever took over would be no better off, and would pass it on in its turn.
TEST(DiskStall, WhereAllDisksStallEachNodeKeepsWhatItLeads) {
  Stalling stalling;
  Cluster& cluster = *stalling.cluster;
  // A slow machine takes a leadership away now and then, but not each time.
  bool kept = false;
  for (int tries = 0; tries < 5 && !kept; ++tries) {
    const auto before = terms_at_home(cluster);
    for (StallStore* store : stalling.stores) store->stall(true);
    auto put = std::async(std::launch::async, [&] { return cluster.propose(0, kShard, "put a 1"); });
    EXPECT_TRUE(Cluster::eventually([&] { return std::ranges::all_of(stalling.stores, &StallStore::waiting); }));
    std::this_thread::sleep_for(3 * Timings{}.disk_stall);
    for (StallStore* store : stalling.stores) store->stall(false);
    EXPECT_TRUE(put.get());
    kept = terms_at_home(cluster) == before;
  }
  EXPECT_TRUE(kept);
}

TEST(DiskStall, AReadThatWaitsForTheDiskTimesOutAndBlocksNoLoop) {
  Stalling stalling({}, 1);
  Cluster& cluster = *stalling.cluster;
  stalling.stores[0]->stall(kv::Family::kTag);
  ASSERT_TRUE(cluster.propose(0, kShard, "put a 1"));
  auto patient = std::async(std::launch::async, [&] { return cluster.query(0, kShard, "get a"); });
  for (int read = 0; read < 4; ++read) {  // on each of the clients' loops
    const auto late = cluster.query(0, kShard, "get a", Read::kLocal, 10ms);
    EXPECT_EQ(late ? *late : late.error().detail, "timed out waiting for the metadata disk");
  }
  stalling.stores[0]->stall(false);
  EXPECT_EQ(patient.get().value(), "1");
}

TEST(DiskStall, AnIdleWriterLetsBeatsThrough) {
  Timings timings;
  timings.disk_stall = 1ms;  // less than the pauses between syncs
  Cluster cluster({.timings = timings});
  cluster.start_all();
  // On a slow machine some write does take longer than that; a writer that held beats back while it idles would never keep a leader.
  // What an idle writer says of itself is proved in log_writer_test.cc.
  bool kept = false;
  for (int tries = 0; tries < 10 && !kept; ++tries) {
    const std::size_t leader = cluster.leader(kShard);
    const std::uint64_t term = cluster.node(leader).status(kShard).term;
    std::this_thread::sleep_for(2s);
    kept = cluster.node(leader).status(kShard).term == term;
  }
  EXPECT_TRUE(kept);
}

using DiskDeath = ::testing::Test;

TEST(DiskDeathTest, ASyncThatDoesNotComeBackEndsTheProcess) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        Timings timings;
        timings.disk_stall = 100ms;
        timings.disk_dead = 500ms;
        Stalling stalling(timings, 1);
        stalling.stores[0]->stall(true);
        static_cast<void>(stalling.cluster->propose(0, kShard, "put a 1"));
        std::_Exit(1);
      },
      ::testing::ExitedWithCode(70), "");
}

// ---- nodes that are stopped

TEST(Drain, ANodeGivesAllLeadershipsAwayAndGetsNoneBack) {
  Cluster cluster({.shards = 16});
  cluster.start_all();
  std::size_t leaving = 3;
  EXPECT_TRUE(Cluster::eventually([&] {
    for (std::uint16_t shard = 0; shard <= 16; ++shard) leaving = std::min(leaving, cluster.leader(ShardId{shard}));
    return leaving < 3;
  }));
  const auto led = [&] {
    int count = 0;
    for (const ShardStatus& status : cluster.node(leaving).status()) count += status.is_leader ? 1 : 0;
    return count;
  };
  ASSERT_GT(led(), 0);
  cluster.node(leaving).drain();
  EXPECT_EQ(led(), 0);
  // The ring prefers it for a third of the shards, and the others would give those back within seconds.
  const MonotonicTime until = system_clock().monotonic() + 5s;
  while (system_clock().monotonic() < until) {
    ASSERT_TRUE(cluster.propose(leaving, kShard, "put a 1")) << "it still takes requests";
    ASSERT_EQ(led(), 0);
    std::this_thread::sleep_for(10ms);
  }
  EXPECT_EQ(cluster.query(leaving, kShard, "get a").value(), "1");
}

TEST(Drain, ANodeAloneServesOn) {
  Cluster cluster({.nodes = 1});
  cluster.start_all();
  cluster.node(0).drain();
  EXPECT_TRUE(cluster.propose(0, kShard, "put a 1"));
  EXPECT_EQ(cluster.query(0, kShard, "get a").value(), "1");
}

}  // namespace
}  // namespace kraken::group::test
