#include "src/node/health/savings.h"

#include <gtest/gtest.h>

namespace kraken::health {
namespace {

/// What was received; from caches, peers, nodes and upstreams; and what was spared.
using Figures = std::array<std::uint64_t, 6>;

Figures figures_of(const PullTotals& hour) {
  const Savings all = savings_of({.backends = {BackendStatus()}, .last_hour = hour});
  return {all.received_bytes, all.cache_bytes,    all.peer_bytes,
          all.node_bytes,     all.upstream_bytes, all.spared_bytes.value_or(UINT64_MAX)};
}

TEST(Savings, TheSharesAddUpToWhatHostsReceived) {
  EXPECT_EQ(figures_of({.node_bytes = 10, .served_bytes = 50, .upstream_bytes = 10}), (Figures{50, 40, 0, 0, 10, 40}));
  EXPECT_EQ(figures_of({.peer_bytes = 30, .node_bytes = 20, .served_bytes = 50, .upstream_bytes = 10}),
            (Figures{50, 0, 30, 10, 10, 40}));
  EXPECT_EQ(figures_of({.upstream_bytes = 10, .direct_bytes = 50}), (Figures{50, 0, 0, 40, 10, 40})) << "no agents";
  EXPECT_EQ(figures_of({.peer_bytes = 20, .node_bytes = 10}), (Figures{30, 0, 20, 10, 0, 30})) << "a preheat";
  EXPECT_EQ(figures_of({.upstream_bytes = 90, .direct_bytes = 5}), (Figures{5, 0, 0, 0, 5, 0})) << "an import";
  EXPECT_FALSE(savings_of({.last_hour = {.direct_bytes = 5}}).spared_bytes) << "there is no upstream";
}

TEST(Savings, SayWhatTheyLack) {
  ClusterStatus status{.nodes = {{.label = "a", .uptime_s = 5, .up = true, .counted_s = 9000}}};
  EXPECT_EQ(savings_of(status).partial, "");
  status.nodes.push_back({.label = "b", .uptime_s = 300, .up = true});
  EXPECT_EQ(savings_of(status).counted_s, 300);
  EXPECT_TRUE(savings_of(status).partial.starts_with("complete only for the last 5m"));
  status.nodes.back().up = false;
  EXPECT_EQ(savings_of(status).partial, "without the share of b");
  status.nodes.front().uncounted_caches = 2;
  EXPECT_TRUE(savings_of(status).partial.ends_with("(2 hosts)"));
}

}  // namespace
}  // namespace kraken::health
