#include "tests/sim/swarm/fleet.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/sim/swarm/report.h"

namespace kraken::swarm_sim {
namespace {

using namespace std::chrono_literals;

Shape small(std::uint32_t hosts) {
  Shape shape;
  shape.name = "small";
  shape.hosts = hosts;
  shape.layers = {60 << 20, 40 << 20};
  return shape;
}

std::vector<std::int64_t> times(const Measured& measured) {
  std::vector<std::int64_t> all;
  for (const Outcome& host : measured.hosts) all.push_back(host.completed.value_or(0s).count());
  return all;
}

/// A bound that depends on the peers' random choices must hold for every seed.
using SwarmSimSeed = testing::TestWithParam<std::uint64_t>;
INSTANTIATE_TEST_SUITE_P(, SwarmSimSeed, testing::Range<std::uint64_t>(1, 21), testing::PrintToStringParamName());

TEST(SwarmSim, ASeedDecidesTheRun) {
  const Measured first = Fleet(small(40), 7).run(60s);
  const Measured again = Fleet(small(40), 7).run(60s);
  EXPECT_EQ(times(first), times(again));
  EXPECT_EQ(first.events, again.events);
  EXPECT_NE(times(first), times(Fleet(small(40), 8).run(60s)));
}

TEST_P(SwarmSimSeed, TheFirstLayerEndsFirstAndTheLinkStaysFull) {
  Shape shape = small(8);
  shape.origins = 3;
  shape.piece_bytes = 0;
  shape.layers = {6'000'000, 1'000'000, 3'000'000, 300'000, 4'000'000, 200'000};
  shape.bytes_per_second = static_cast<double>(shape.bytes()) / 10;
  for (const Outcome& host : Fleet(shape, GetParam()).run(60s).hosts) {
    EXPECT_LT(host.first_layer, 6s);
    EXPECT_LT(host.completed.value_or(1h), 11s);
  }
}

TEST_P(SwarmSimSeed, AGrowingLayerSpreadsAsFastAsItsOnlySourceGetsIt) {
  Shape shape = small(100);
  shape.layers = {600'000'000};  // two seconds
  shape.upstream_per_second = shape.bytes_per_second;
  shape.vanish = 0.05;
  const Measured measured = Fleet(shape, GetParam()).run(60s);
  EXPECT_LT(measured.copies, 1.5);
  EXPECT_EQ(measured.fetches, 0U);
  for (const Outcome& host : measured.hosts) EXPECT_TRUE(host.vanished || host.completed.value_or(60s) < 3500ms);
}

TEST_P(SwarmSimSeed, ASlowUpstreamIsNoStallAndCausesNoExtraCopies) {
  Shape shape = small(30);
  shape.layers = {10 << 20};
  shape.upstream_per_second = 20'000;  // 52 s for each piece
  const Measured measured = Fleet(shape, GetParam()).run(600s);
  EXPECT_LT(measured.copies, 1.3);
  EXPECT_EQ(measured.fetches, 0U);
  for (const Outcome& host : measured.hosts) EXPECT_TRUE(host.completed);
}

TEST(SwarmSim, ARecordingShowsHostsFillALongBlobFromItsFront) {
  Shape shape = small(60);
  shape.layers = {500 << 20};
  Fleet fleet(shape, 1);
  std::stringstream recording;
  fleet.record(recording, 1500ms);  // at the beginning, after four fifths, and at the end
  fleet.run(60s);
  std::vector<nlohmann::json> looks;
  for (std::string line; std::getline(recording, line);) looks.push_back(nlohmann::json::parse(line));
  ASSERT_EQ(looks.size(), 3U);
  for (std::size_t host = 0; host < shape.hosts; ++host) {
    const std::string map = looks[1]["hosts"][host]["torrents"][0]["map"];
    EXPECT_TRUE(map.starts_with(std::string(16, '9')) && map != std::string(64, '9')) << map;
    EXPECT_EQ(looks[2]["hosts"][host]["torrents"][0]["map"], std::string(64, '9'));
  }
}

TEST_P(SwarmSimSeed, NoClientWaitsASecondThoughGiversSlowDownAndVanish) {
  Shape shape = *find_shape("slow-givers");
  shape.hosts = 40;
  shape.layers = {1000 << 20};
  const Measured measured = Fleet(shape, GetParam()).run(60s);
  EXPECT_GT(measured.taken_away, 0U);
  for (const Outcome& host : measured.hosts) {
    EXPECT_TRUE(host.vanished || host.completed);
    EXPECT_LT(host.waited_behind, 1s);
    EXPECT_LE(host.stood_still, host.waited_behind);
  }
  EXPECT_GT(std::ranges::max(measured.hosts, {}, &Outcome::stood_still).stood_still, 0s);
}

TEST_P(SwarmSimSeed, AnOrdinaryImageReachesAFleetOnSlowLinksNearTheFloor) {
  Shape shape = *find_shape("image");
  shape.hosts = 32;
  for (std::uint64_t& bytes : shape.layers) bytes /= 10;
  shape.bytes_per_second = 1.2e6;  // requests wait for seconds, which is no sign of a failed peer
  shape.bars = {.last = 1.15};
  shape.copies_max = 3.5;
  const Report made = report(shape, Fleet(shape, GetParam()).run(120s));
  EXPECT_TRUE(made.met) << made.text;
}

TEST_P(SwarmSimSeed, HostsThatStartLaterDoNotHoldUpTheFirst) {
  const Shape shape = *find_shape("rolling");
  const Report made = report(shape, Fleet(shape, GetParam()).run(120s));
  EXPECT_TRUE(made.met) << made.text;
}

TEST(SwarmSim, TheRequestWindowGrowsWithTheRoundTrip) {
  Shape shape = small(1);
  shape.origins = 1;
  shape.layers = {512 << 20};
  shape.piece_bytes = 512 << 10;
  shape.latency = 5ms;  // five requests at a time would take 1.3 times the floor
  shape.bars = {.last = 1.05};
  const Report made = report(shape, Fleet(shape, 1).run(60s));
  EXPECT_TRUE(made.met) << made.text;
}

TEST_P(SwarmSimSeed, HostsThatKnowTheirZonesSendLittleBetweenThem) {
  Shape shape = small(60);
  shape.zones = 2;
  shape.between_zones = 1;
  const Measured knowing = Fleet(shape, GetParam()).run(60s);
  shape.knows_zones = false;
  EXPECT_LT(knowing.crossed, Fleet(shape, GetParam()).run(60s).crossed / 8);
  EXPECT_EQ(std::ranges::count(times(knowing), 0), 0);
}

TEST_P(SwarmSimSeed, AHostThatIsAloneInItsZoneTakesFromOthers) {
  Shape shape = small(30);
  shape.zones = 30;
  shape.between_zones = 10;
  const Measured measured = Fleet(shape, GetParam()).run(60s);
  EXPECT_EQ(std::ranges::count(times(measured), 0), 0);
  EXPECT_LT(measured.copies, 10);
}

TEST(SwarmSim, AnEventComesAtItsTimeAndAmongEqualsInTurn) {
  enum class Kind : std::uint8_t { kAny };
  EventQueue<Kind> queue(1s);
  std::vector<std::pair<std::int64_t, std::uint32_t>> wanted;
  std::uint32_t number = 0;
  Rng rng(3);
  const auto add = [&] {
    const Duration delay(static_cast<std::int64_t>(rng.below(5) * rng.below(1'000'000)));
    wanted.emplace_back((queue.now() + delay).count(), number);
    queue.after(delay, Kind::kAny, number++);
  };
  for (int i = 0; i < 500; ++i) add();
  std::vector<std::pair<std::int64_t, std::uint32_t>> came;
  EventQueue<Kind>::Event event{};
  while (queue.next(event)) {
    ASSERT_EQ(event.when, queue.now().count());
    came.emplace_back(event.when, event.a);
    if (number < 3000) add();
  }
  std::ranges::sort(wanted);
  EXPECT_EQ(came, wanted);
}

TEST(SwarmSim, OneHostTakesAsLongAsItsLinkNeeds) {
  Shape shape = small(1);
  shape.origins = 1;
  const Measured measured = Fleet(shape, 1).run(60s);
  ASSERT_TRUE(measured.hosts[0].completed);
  const double floor = static_cast<double>(shape.bytes()) / shape.bytes_per_second;
  const double took = std::chrono::duration<double>(*measured.hosts[0].completed).count();
  EXPECT_GE(took, floor);
  EXPECT_LE(took, floor + 0.01);
  EXPECT_DOUBLE_EQ(measured.copies, 1);
}

TEST(SwarmSim, ALinkThatWasIdleMakesUpForItsBurstAndNoMore) {
  Shape shape = small(1);
  shape.origins = 1;
  const Duration without = Fleet(shape, 1).run(60s).hosts[0].completed.value();
  shape.burst = 100ms;
  const std::chrono::duration<double> gained = without - Fleet(shape, 1).run(60s).hosts[0].completed.value();
  EXPECT_NEAR(gained.count(), 0.1, 0.005);
}

TEST_P(SwarmSimSeed, FirstPiecesThatComeInABurstMakeNoGiverSlow) {
  Shape shape = small(16);
  shape.layers = {256 << 20};
  shape.bytes_per_second = 20e6;
  shape.burst = 200ms;
  shape.bars.last = 1.05;
  const Report made = report(shape, Fleet(shape, GetParam()).run(60s));
  EXPECT_TRUE(made.met) << made.text;
}

TEST_P(SwarmSimSeed, AFewHostsTakeLittleMoreThanOneCopyFromANodeThatIsNoFasterThanThey) {
  Shape shape = small(8);
  shape.origins = 1;
  shape.layers = {256 << 20};
  shape.bytes_per_second = 20e6;
  shape.burst = 200ms;
  EXPECT_LT(Fleet(shape, GetParam()).run(60s).copies, 1.3);
}

TEST(SwarmSim, AMissedBarIsSaid) {
  Shape shape = small(10);
  shape.bars.last = 0.5;
  const Measured measured = Fleet(shape, 1).run(60s);
  const Report missed = report(shape, measured);
  EXPECT_FALSE(missed.met);
  EXPECT_NE(missed.text.find("missed"), std::string::npos) << missed.text;
  shape.bars.last = 5;
  EXPECT_TRUE(report(shape, measured).met);
}

TEST(SwarmSim, HostsThatNeverHaveEverythingAreAMiss) {
  const Shape shape = small(10);
  const Report made = report(shape, Fleet(shape, 1).run(100ms));
  EXPECT_FALSE(made.met);
  EXPECT_NE(made.text.find("10 hosts never had everything"), std::string::npos) << made.text;
}

}  // namespace
}  // namespace kraken::swarm_sim
