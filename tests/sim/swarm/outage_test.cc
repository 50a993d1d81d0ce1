// While a reachable node holds a blob, every pull of it completes.

#include <gtest/gtest.h>

#include "tests/sim/swarm/fleet.h"

namespace kraken::swarm_sim {
namespace {

using namespace std::chrono_literals;

/// The links need one second.
Shape one_layer(std::uint32_t hosts) {
  Shape shape;
  shape.hosts = hosts;
  shape.origins = 3;
  shape.layers = {20 << 20};
  shape.bytes_per_second = 20 << 20;
  return shape;
}

Measured expect_completion(const Shape& shape, Duration limit, std::uint64_t seed = 1) {
  Measured measured = Fleet(shape, seed).run(limit);
  for (const Outcome& host : measured.hosts) EXPECT_TRUE(host.vanished || host.completed) << "seed " << seed;
  return measured;
}

TEST(SwarmOutage, AHealthyFleetNeedsNoFallback) { EXPECT_EQ(expect_completion(one_layer(64), 5s).fetches, 0U); }

TEST(SwarmOutage, DepartedSeedersDoNotHideTheNodes) {
  Shape shape = one_layer(1);
  shape.departed_seeders = 300;
  EXPECT_EQ(expect_completion(shape, 7s).fetches, 0U);
}

TEST(SwarmOutage, HostsWithEnoughConnectionsDialRestartedNodes) {
  Shape shape = one_layer(16);
  shape.restart_at = 200ms;
  shape.restart_takes = 1s;
  EXPECT_EQ(expect_completion(shape, 7s).fetches, 0U);
}

TEST(SwarmOutage, AFleetThatCannotDialTheNodesTakesFewCopiesOverHttp) {
  Shape shape = one_layer(64);
  shape.nodes_accept_peers = false;
  const Measured measured = expect_completion(shape, 20s);  // one host has it after 7 s, and seeds the rest
  EXPECT_GE(measured.fetches, 20U);
  EXPECT_LT(measured.copies, 3);
}

TEST(SwarmOutage, RequestsToNodesThatAreDownBackOff) {
  Shape shape = one_layer(1);
  shape.restart_at = 200ms;
  shape.restart_takes = 120s;
  EXPECT_LT(expect_completion(shape, 150s).fetches, 20U);
}

TEST(SwarmOutage, EveryPullCompletesUnderAnyMixOfFaults) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Rng rng(seed);
    Shape shape = one_layer(static_cast<std::uint32_t>(1 + rng.below(30)));
    shape.departed_seeders = rng.chance(0.5) ? 120 : 0;
    shape.nodes_accept_peers = rng.chance(0.7);
    shape.restart_at = 1ms * static_cast<int>(rng.below(rng.chance(0.5) ? 500 : 8000));
    shape.restart_takes = 1ms * static_cast<int>(rng.below(8000));
    shape.vanish = rng.unit() / 2;
    shape.slow = rng.unit() / 4;
    shape.late = rng.unit() / 2;
    shape.late_within = 10s;
    expect_completion(shape, 200s, seed);
  }
}

}  // namespace
}  // namespace kraken::swarm_sim
