#include "src/node/preheat/selection.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace kraken::preheat {
namespace {

using Selectors = std::vector<std::string>;

Roster four_agents() {
  Roster roster;
  roster.agents["web-1"] = {"127.0.0.1"};
  roster.agents["web-2"] = {"127.0.0.2"};
  roster.agents["db"].insert("127.0.0.3");
  roster.agents["db"].insert("127.0.0.4");
  return roster;
}

Targets selected(const Roster& roster, const Selectors& selectors) {
  return select_agents(roster, selectors).value().agents;
}

TEST(PreheatSelection, PatternsMatchRunningAgentsAndNamesAny) {
  EXPECT_EQ(selected(four_agents(), {"web-*"}), (Targets{"web-1", "web-2"}));
  EXPECT_EQ(selected(four_agents(), {"web-[2-9]", "absent", "web-2"}), (Targets{"absent", "web-2"}));
  EXPECT_EQ(selected(four_agents(), {"all"}).size(), 4U);
}

TEST(PreheatSelection, AgentsThatShareANameAreSeparateTargets) {
  EXPECT_EQ(selected(four_agents(), {"db"}), (Targets{"db@127.0.0.3", "db@127.0.0.4"}));
}

TEST(PreheatSelection, ALargerShareIncludesASmallerOne) {
  Roster roster;
  for (int i = 0; i < 50; ++i) roster.agents["host-" + std::to_string(i)] = {"127.0.0.1"};
  EXPECT_EQ(selected(roster, {"1%"}).size(), 1U);
  EXPECT_EQ(selected(roster, {"10%"}).size(), 5U);
  EXPECT_EQ(selected(roster, {"100%"}).size(), 50U);
  EXPECT_TRUE(std::ranges::includes(selected(roster, {"30%"}), selected(roster, {"10%"})));
}

TEST(PreheatSelection, BadSelectorsAreRefused) {
  for (const char* bad : {"", "%", "0%", "101%", "x%", "1.5%", "a\nb"})
    EXPECT_EQ(select_agents(four_agents(), {bad}).error().code, Code::kInvalidArgument) << bad;
  EXPECT_EQ(select_agents(four_agents(), Selectors(101, "all")).error().code, Code::kInvalidArgument);
  EXPECT_EQ(select_agents(four_agents(), {"mail-*"}).error().code, Code::kNotFound);
}

TEST(PreheatSelection, OnlyPatternsStayOpenAndOnlyWhileTheRosterIsIncomplete) {
  Roster roster = four_agents();
  const Selectors selectors{"web-*", "db", "50%"};
  EXPECT_TRUE(select_agents(roster, selectors).value().open_patterns.empty());
  roster.is_complete = false;
  EXPECT_EQ(select_agents(roster, selectors).value().open_patterns, (Selectors{"web-*", "50%"}));
  // A job's row has no room for so many.
  EXPECT_EQ(select_agents(roster, Selectors(100, std::string(30, '*'))).error().code, Code::kUnavailable);
}

}  // namespace
}  // namespace kraken::preheat
