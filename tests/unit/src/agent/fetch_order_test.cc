#include "src/agent/sources/fetch_order.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "src/base/human.h"
#include "src/base/rng.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kMb = 1'000'000;
constexpr Duration kStep = 25ms;
constexpr MonotonicTime kStart = MonotonicTime() + 1h;

struct Upstream {
  double link = 1e12;  // bytes per second
  double connection = 1e12;
  Duration latency = 100ms;
};

/// Wants all layers at once, and returns after how many seconds each has arrived.
std::vector<double> fetch(const std::vector<std::uint64_t>& sizes, Upstream upstream, bool is_ordered = true) {
  FetchOrder order(sizes);
  if (!is_ordered) order.give_up();
  std::vector<MonotonicTime> flows_from(sizes.size(), MonotonicTime::max());
  std::vector<std::uint64_t> got(sizes.size());
  std::vector<double> ended(sizes.size());
  for (MonotonicTime now = kStart; std::ranges::count(ended, 0) > 0 && now < kStart + 1h; now += kStep) {
    std::vector<std::size_t> flowing;
    for (std::size_t i = 0; i < sizes.size(); ++i)
      if (flows_from[i] <= now && ended[i] == 0) flowing.push_back(i);
    for (const std::size_t i : flowing) {
      const double rate = std::min(upstream.connection, upstream.link / static_cast<double>(flowing.size()));
      got[i] += static_cast<std::uint64_t>(rate * in_seconds(kStep));
      order.arrived(now, i, got[i]);
      if (got[i] >= sizes[i]) ended[i] = in_seconds(now - kStart);
    }
    for (std::size_t i = sizes.size(); i-- > 0;)
      if (flows_from[i] == MonotonicTime::max() && order.try_start(now, i)) flows_from[i] = now + upstream.latency;
  }
  return ended;
}

TEST(FetchOrder, OnAFullLinkTheBaseLayerArrivesLongBeforeTheLast) {
  const std::vector<std::uint64_t> sizes{29 * kMb, 4 * kMb, 12 * kMb, kMb / 2, 22 * kMb, 6 * kMb};
  const Upstream upstream{.link = 4e6};
  const auto ordered = fetch(sizes, upstream), together = fetch(sizes, upstream, false);
  EXPECT_EQ(together[0], std::ranges::max(together));
  EXPECT_LT(ordered[0], 9.5);
  EXPECT_TRUE(ordered[0] < ordered[2] && ordered[2] < ordered[4]);
  EXPECT_LT(std::ranges::max(ordered), std::ranges::max(together) + 0.2);
}

TEST(FetchOrder, NoImageOrUpstreamLosesMoreThanTheTrialTakes) {
  Rng rng(1);
  for (int round = 0; round < 300; ++round) {
    std::vector<std::uint64_t> sizes(2 + rng.below(8));
    for (std::uint64_t& size : sizes) size = (1 + rng.below(100)) * kMb >> rng.below(8);
    Upstream upstream{.latency = kStep * rng.below(20)};
    (round % 2 == 0 ? upstream.link : upstream.connection) = static_cast<double>(2 * kMb << rng.below(8));
    const double loss = std::ranges::max(fetch(sizes, upstream)) - std::ranges::max(fetch(sizes, upstream, false));
    // Small layers, a short one, one alone, and two together. The first and the last begin with the latency.
    const double until_verdict = 0.5 + 1 + 1 + 1 + 2 * in_seconds(upstream.latency);
    EXPECT_LT(loss, round % 2 == 0 ? 1 : until_verdict) << "round " << round;
  }
}

TEST(FetchOrder, TheNextLayerStartsWhenTheLinkIsPartlyIdle) {
  FetchOrder order({100 * kMb, 100 * kMb, 100 * kMb});
  ASSERT_TRUE(order.try_start(kStart, 0));
  order.arrived(kStart, 0, 0);
  order.arrived(kStart + 1s, 0, 4 * kMb);
  ASSERT_TRUE(order.try_start(kStart + 1s, 1));
  order.arrived(kStart + 1s, 1, 0);
  for (const std::uint64_t second : {1U, 2U}) {
    const MonotonicTime now = kStart + std::chrono::seconds(1 + second);
    order.arrived(now, 0, (4 + 2 * second) * kMb);
    order.arrived(now, 1, 2 * second * kMb);
    EXPECT_FALSE(order.try_start(now, 2));
  }
  order.arrived(kStart + 3500ms, 0, 9 * kMb);
  EXPECT_TRUE(order.try_start(kStart + 3500ms, 2));
}

TEST(FetchOrder, NobodyWaitsLongForALayerThatDoesNotArrive) {
  for (const bool has_size : {false, true}) {
    FetchOrder order({50 * kMb, 50 * kMb});
    ASSERT_TRUE(order.try_start(kStart, 0));
    if (has_size) order.arrived(kStart, 0, 0);
    EXPECT_FALSE(order.try_start(kStart + 999ms, 1));
    EXPECT_TRUE(order.try_start(kStart + 1s, 1));
  }
}

TEST(FetchOrder, ALayerThatNobodyWantsHoldsNothingUp) {
  FetchOrder skipped({50 * kMb, 50 * kMb});
  EXPECT_FALSE(skipped.try_start(kStart, 1));
  EXPECT_TRUE(skipped.try_start(kStart + 250ms, 1));

  FetchOrder left({50 * kMb, 50 * kMb, 50 * kMb});
  ASSERT_TRUE(left.try_start(kStart, 0));
  EXPECT_FALSE(left.try_start(kStart, 1));
  left.end(kStart, 0);
  EXPECT_TRUE(left.try_start(kStart, 1));
  EXPECT_FALSE(left.try_start(kStart, 2));
  EXPECT_TRUE(left.try_start(kStart, 2, true));
}

}  // namespace
}  // namespace kraken::agent
