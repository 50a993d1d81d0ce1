// When failures become a problem, and when it ends.

#include "src/node/health/symptoms.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/clocks.h"

namespace kraken::health {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

/// A character per second: x is a failure, o a success, O a thousand successes.
Outcomes after(std::string_view timeline) {
  kraken::test::SteppedClock clock;
  OutcomeWindow window(clock);
  for (const char second : timeline) {
    clock.advance(seconds(1));
    if (second == 'x') window.failed("HTTP 503: refused");
    for (int i = 0; i < (second == 'O' ? 1000 : second == 'o'); ++i) window.succeeded();
  }
  return window.recent();
}

AgentSeen agent_with(const std::string& name, const AgentHealth& health, Duration heard = {}) {
  return {name, name, "", heard, 0, std::make_shared<AgentHealth>(health)};
}

Strings codes_with(const std::vector<AgentSeen>& agents, const Traffic& own = {}) {
  Problems problems;
  assess_traffic("node", own, agents, problems);
  Strings codes;
  for (const Problem& problem : problems) codes.push_back(problem.code);
  return codes;
}

TEST(Symptoms, OnlySustainedFailuresCount) {
  for (const char* timeline : {"xxxxxxxxxx", "OOOOOOxxxxxxxxxx", "xoxoxoxoxoxo", "xxxxxxxxxx....................",
                               "xooooooooooooooxooooooooooooooxoooooooooooooo"})
    EXPECT_TRUE(after(timeline).keeps_failing()) << timeline;
  for (const char* timeline : {"", "xxxxx", "xxxooooooooooooooooooooxxx", "xOxOxOxOxOxOx", "xxxxxxxxxxoooooooooo",
                               "xxxxxxxxxx.............................."})
    EXPECT_FALSE(after(timeline).keeps_failing()) << timeline;
}

TEST(Symptoms, TheCommonestErrorIgnoresNamesAndEarlierRareOnes) {
  OutcomeWindow window;
  for (const char* rare : {"a", "a", "b", "b", "c", "c", "d", "d", "e"}) window.failed(rare);
  for (int i = 0; i < 5; ++i) window.failed(fmt::format("tag app:v{}: the upstream is down\x1b", i));
  EXPECT_EQ(window.recent().commonest_error(), "tag app:v0: the upstream is down\\x1b");
}

TEST(Symptoms, SingleFailuresOfManyAgentsAddUp) {
  std::vector<AgentSeen> agents;
  for (int i = 0; i < 12; ++i) agents.push_back(agent_with(std::to_string(i), {.traffic = {after("x")}}, seconds(i)));
  EXPECT_EQ(codes_with(agents), Strings{"pulls_failing"});
  for (AgentSeen& agent : agents) agent.heard += seconds(60);
  EXPECT_EQ(codes_with(agents), Strings{});
}

TEST(Symptoms, ABusyFleetDoesNotHideOneHost) {
  EXPECT_EQ(codes_with({agent_with("a", {.traffic = {after("xxxxxxxxxx")}})}, {after("OO")}), Strings{"host_failing"});
}

TEST(Symptoms, HandshakesCountIfMostFail) {
  EXPECT_EQ(codes_with({}, {.peers = after("xxxxxxxxxx")}), Strings{"peers_failing"});
  EXPECT_EQ(codes_with({}, {.peers = after("xooxooxooxooxoox")}), Strings{});
}

TEST(Symptoms, AnUnreachablePeerCountsOnlyIfItRuns) {
  const std::vector agents{agent_with("a", {.unreachable = {{"b", "timed out", 16001, 30}}})};
  EXPECT_EQ(suspect_peers(agents), std::set<std::string>{"b"});
  EXPECT_THAT(blocked_peers(agents, {{"b", {.heard_s = 5, .uptime_s = 500}}}).value().text, HasSubstr("port 16001"));
  EXPECT_FALSE(blocked_peers(agents, {})) << "stopped";
  EXPECT_FALSE(blocked_peers(agents, {{"b", {.heard_s = 35, .uptime_s = 500}}})) << "killed";
  EXPECT_FALSE(blocked_peers(agents, {{"b", {.heard_s = 5, .uptime_s = 0}}})) << "restarted";
}

}  // namespace
}  // namespace kraken::health
