#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/unit/consensus/group/cluster.h"

namespace kraken::group::test {
namespace {

// Beats that are far apart keep a follower for long between hearing of its leader and hearing what is committed.
const ClusterOptions kSlowBeats{.shards = 32, .timings = {.beat = 200ms, .election_min = 2s, .election_max = 3s}};

/// Asks without a pause, since a node that takes its word back does so for a millisecond.
void expect_to_stay_ready(Cluster& cluster) {
  const MonotonicTime deadline = system_clock().monotonic() + 120s;
  std::vector<bool> was_ready(cluster.size());
  MonotonicTime end = deadline;
  while (system_clock().monotonic() < end) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      const std::string why = cluster.node(i).not_ready();
      ASSERT_TRUE(why.empty() || !was_ready[i]) << cluster.label(i) << " was ready, and now says: " << why;
      was_ready[i] = why.empty();
    }
    if (end == deadline && std::ranges::all_of(was_ready, std::identity{})) end = system_clock().monotonic() + 1s;
  }
  EXPECT_LT(end, deadline) << "not all became ready";
}

TEST(Readiness, ANodeOfANewClusterThatIsReadyStaysReady) {
  Cluster cluster(kSlowBeats);
  for (std::size_t i = 0; i < cluster.size(); ++i) ASSERT_TRUE(cluster.start(i));
  expect_to_stay_ready(cluster);
}

TEST(Readiness, ANodeThatHasMissedEntriesAndIsReadyStaysReady) {
  Cluster cluster(kSlowBeats);
  cluster.start_all();
  cluster.stop(2);
  for (std::uint16_t shard = 1; shard <= kSlowBeats.shards; ++shard)
    ASSERT_TRUE(cluster.propose(0, ShardId{shard}, "big missed 100000"));
  ASSERT_TRUE(cluster.start(2));
  expect_to_stay_ready(cluster);
}

}  // namespace
}  // namespace kraken::group::test
