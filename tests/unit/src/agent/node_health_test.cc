#include "src/agent/cluster/node_health.h"

#include <gtest/gtest.h>

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;
using State = NodeHealth::State;

TEST(NodeHealth, AFailureAffectsTheHostsOtherPortsUntilOneResponds) {
  NodeHealth health;
  health.demote({"a", 1}, State::kDown, 1h);
  EXPECT_EQ(health.state({"a", 2}, 1h), State::kDoubtful);
  EXPECT_EQ(health.state({"b", 1}, 1h), State::kUp);
  health.responded({"a", 2}, 1ms, 1h);
  EXPECT_EQ(health.state({"a", 2}, 1h), State::kUp);
  EXPECT_EQ(health.state({"a", 1}, 1h), State::kDown);
  health.responded({"a", 1}, 1ms, 1h);
  EXPECT_EQ(health.state({"a", 1}, 1h), State::kUp);
}

TEST(NodeHealth, DemotionsDoubleAndAreForgotten) {
  NodeHealth health;
  MonotonicTime now = 1h;
  for (const std::chrono::seconds pause : {5s, 10s, 20s, 40s, 60s, 60s}) {
    health.demote({"a", 1}, State::kDown, now);
    health.demote({"a", 1}, State::kDown, now + 1s);
    now += pause;
    EXPECT_EQ(health.state({"a", 1}, now - 1ms), State::kDown);
    EXPECT_EQ(health.state({"a", 1}, now), State::kUp);
  }
  health.demote({"a", 1}, State::kDown, now + 2min);
  EXPECT_EQ(health.state({"a", 1}, now + 2min + 5s), State::kUp);
}

TEST(NodeHealth, SilenceCountsOnlyWhileRequestsWait) {
  NodeHealth health;
  health.sent(1s);
  health.sent(2s);
  EXPECT_EQ(health.silence(5s), 4s);
  health.responded({"a", 1}, 4s, 5s);
  health.ended();
  EXPECT_EQ(health.silence(9s), 0s) << "nobody waits for the other attempt";
  health.waiting(9s);
  EXPECT_EQ(health.silence(10s), 1s);
  health.ended();
  EXPECT_EQ(health.silence(1h), 0s);
  EXPECT_EQ(health.late_after({"a", 1}, 10s), 12s);
  EXPECT_EQ(health.late_after({"a", 1}, 1min), 0s);
}

TEST(NodeHealth, SlowNodesMayBeSilentForLongerBeforePeersAreAsked) {
  struct Case {
    Duration latency;
    Duration idle;  // between that response and the next request
    Duration silence;
  };
  for (const auto& [latency, idle, silence] :
       {Case{10ms, 0s, 1500ms}, Case{1s, 0s, 3s}, Case{4s, 0s, 5s}, Case{4s, 1min, 1500ms}}) {
    NodeHealth health;
    health.responded({"a", 1}, latency, 1h);
    const MonotonicTime sent = 1h + idle;
    EXPECT_FALSE(health.suggests_outage(sent + 10s)) << "no request waits";
    health.sent(sent);
    EXPECT_FALSE(health.suggests_outage(sent + silence - 1ms));
    EXPECT_TRUE(health.suggests_outage(sent + silence));
  }
}

TEST(NodeHealth, HedgesAreATenthOfTheResponses) {
  NodeHealth health;
  int hedges = 0;
  for (int i = 0; i < 1000; ++i) {
    hedges += health.take_hedge(1h) ? 1 : 0;
    health.responded({"a", 1}, 1s, 1h);
  }
  EXPECT_NEAR(hedges, 103, 1);
}

}  // namespace
}  // namespace kraken::agent
