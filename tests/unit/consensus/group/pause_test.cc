#include <algorithm>
#include <atomic>
#include <future>
#include <map>

#include "tests/unit/consensus/group/cluster.h"

namespace kraken::group::test {
namespace {

TEST(Pause, WhatAPausedLeaderWasAskedIsAskedOfTheNextAtOnce) {
  ClusterOptions options{.shards = 8};
  options.timings.beat = 30ms;
  options.timings.election_min = 150ms;
  options.timings.election_max = 300ms;
  Cluster cluster(options);
  cluster.start_all();
  Duration best = Duration::max();
  for (int round = 0; round < 4 && best > 1s; ++round) {
    // Its loop stands still with its connections open, as in a process that was stopped: when it loses one shard, while
    // it leads another.
    std::map<std::size_t, std::vector<ShardId>> led;
    for (std::uint16_t shard = 1; shard <= 8; ++shard) led[cluster.leader(ShardId{shard})].push_back(ShardId{shard});
    const auto& [paused, shards] =
        *std::ranges::max_element(led, {}, [](const auto& one) { return one.second.size(); });
    ASSERT_GE(shards.size(), 2U);
    std::promise<void> resume;
    std::atomic<bool> stands{false};
    cluster.node(paused).on_leadership([&, resumed = resume.get_future().share()](ShardId, bool) {
      if (!stands.exchange(true)) resumed.wait();
    });
    cluster.node(paused).transfer(shards[1], "");
    const bool stood = Cluster::eventually([&] { return stands.load(); });
    const MonotonicTime began = system_clock().monotonic();
    const auto put = cluster.propose((paused + 1) % 3, shards[0], "put k v");
    best = std::min(best, system_clock().monotonic() - began);
    resume.set_value();
    cluster.node(paused).on_leadership({});
    ASSERT_TRUE(stood);
    ASSERT_TRUE(put) << put.error().to_string();
  }
  EXPECT_LT(best, 1400ms) << "after 1.5 s it would have been asked in any case";
}

}  // namespace
}  // namespace kraken::group::test
