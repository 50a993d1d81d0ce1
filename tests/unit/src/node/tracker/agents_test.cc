// Which agents run, by what they say of themselves.

#include "src/node/tracker/agents.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/clocks.h"

namespace kraken::tracker {
namespace {

using testing::ElementsAre;

/// As the server reads it.
Result<std::string> hear_text(Agents& agents, std::string_view body) {
  const auto report = parse_message<api::Heartbeat>(body);
  if (!report) return std::unexpected(report.error().as(Code::kInvalidArgument));
  return agents.hear(*report);
}

std::vector<std::string> names(const Agents& agents) {
  std::vector<std::string> out;
  for (const auto& [agent, health] : agents.list())
    out.push_back(agent.name + " " + agent.address + " " + agent.problem);
  return out;
}

TEST(Agents, AreListedByNameUntilTheyLeave) {
  Agents agents;
  ASSERT_TRUE(hear_text(agents, R"({"name": "vm-2", "address": "10.0.0.2"})"));
  ASSERT_TRUE(hear_text(agents, R"({"name": "vm-1", "address": "10.0.0.1", "problem": "no node answers"})"));
  ASSERT_TRUE(hear_text(agents, R"({"name": "vm-1", "address": "10.0.0.9"})"));
  EXPECT_THAT(names(agents), ElementsAre("vm-1 10.0.0.1 no node answers", "vm-1 10.0.0.9 ", "vm-2 10.0.0.2 "));
  ASSERT_TRUE(hear_text(agents, R"({"name": "vm-1", "address": "10.0.0.1"})"));
  ASSERT_TRUE(hear_text(agents, R"({"name": "vm-2", "address": "10.0.0.2", "leaves": true})"));
  EXPECT_THAT(names(agents), ElementsAre("vm-1 10.0.0.1 ", "vm-1 10.0.0.9 "));
}

TEST(Agents, AreNotRunningWhenTheySayNothingMore) {
  kraken::test::SteppedClock clock;
  Agents agents(clock);
  ASSERT_TRUE(hear_text(agents, R"({"name": "a", "address": "x"})"));
  clock.advance(Agents::kSilenceMax);
  ASSERT_TRUE(hear_text(agents, R"({"name": "b", "address": "x"})"));
  EXPECT_THAT(names(agents), ElementsAre("a x ", "b x "));
  clock.advance(std::chrono::seconds(1));
  EXPECT_THAT(names(agents), ElementsAre("b x "));
}

// What comes from outside ends up in terminals.
TEST(Agents, TakeOnlyWhatIsText) {
  Agents agents;
  for (const char* bad :
       {"", "[]", "{", R"({"name": "a"})", R"({"name": "", "address": "x"})", R"({"name": 1, "address": "x"})",
        R"({"name": "\u001b[2J", "address": "x"})", R"({"name": "a\n", "address": "x"})"})
    EXPECT_EQ(Code::kInvalidArgument, hear_text(agents, bad).error().code) << bad;
  EXPECT_FALSE(hear_text(agents, R"({"address": "x", "name": ")" + std::string(Agents::kNameBytes + 1, 'a') + R"("})"));
  ASSERT_TRUE(hear_text(agents, R"({"name": "a", "address": "x", "problem": "one\n\u001b]two\u00e9"})"));
  EXPECT_THAT(names(agents), ElementsAre("a x one  ]two  "));
}

TEST(Agents, AreBounded) {
  kraken::test::SteppedClock clock;
  Agents agents(clock);
  const auto hear = [&](std::size_t number) {
    return hear_text(agents, R"({"address": "x", "name": ")" + std::to_string(number) + R"("})");
  };
  for (std::size_t i = 0; i < Agents::kMost; ++i) ASSERT_TRUE(hear(i));
  EXPECT_EQ(Code::kOverloaded, hear(Agents::kMost).error().code);
  EXPECT_TRUE(hear(0)) << "one that is listed stays";
  clock.advance(Agents::kSilenceMax + std::chrono::seconds(1));
  EXPECT_TRUE(hear(Agents::kMost)) << "those that are gone make room";
}

TEST(Agents, ForgetStoppedOnesFirstAtTheLimit) {
  kraken::test::SteppedClock clock;
  Agents agents(clock);
  ASSERT_TRUE(agents.hear({.name = "dead", .address = "x"}));
  clock.advance(Agents::kSilenceMax + std::chrono::seconds(1));
  ASSERT_EQ(agents.mark_missing().size(), 1U);
  EXPECT_FALSE(agents.is_full());
  for (std::size_t i = 0; i < Agents::kMost + 100; ++i) {
    clock.advance(std::chrono::milliseconds(1));
    ASSERT_TRUE(agents.hear({.name = std::to_string(i), .address = "x", .leaves = true}));
  }
  const auto records = agents.records();
  const auto count = [&](const std::string& name) {
    return std::ranges::count(records, name, &health::FleetAgent::name);
  };
  EXPECT_LE(records.size(), Agents::kMost);
  EXPECT_TRUE(agents.is_full());
  EXPECT_EQ(count("dead"), 1);
  EXPECT_EQ(count("0"), 0);
  EXPECT_EQ(count(std::to_string(Agents::kMost)), 1);
}

}  // namespace
}  // namespace kraken::tracker
