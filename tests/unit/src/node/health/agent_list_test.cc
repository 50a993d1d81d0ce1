#include "src/node/health/agent_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kraken::health {
namespace {

using testing::ElementsAre;

Fleet fleet_of(const std::vector<AgentStatus>& agents) {
  std::vector<FleetAgent> records;
  records.reserve(agents.size());
  for (const AgentStatus& agent : agents) records.push_back({agent});
  return Fleet::of(settle(std::move(records)), false);
}

Fleet mixed_fleet() {
  return fleet_of({{.name = "web-1", .address = "192.0.2.1", .version = "0.10.0", .zone = "a", .cache_bytes = 5},
                   {.name = "web-2", .address = "192.0.2.2", .heard_s = 50, .version = "0.9.0", .zone = "b"},
                   {.name = "web-3", .address = "192.0.2.3", .heard_s = 900, .state = "missing", .version = "0.9.0"},
                   {.name = "db-1", .address = "192.0.2.4", .problem = "full", .version = "0.10.0", .cache_bytes = 9},
                   {.name = "db-2", .address = "192.0.2.5", .heard_s = 60, .state = "stopped"}});
}

std::vector<std::string> listed(Fleet fleet, const AgentQuery& query = {}) {
  std::vector<std::string> names;
  for (const AgentStatus& agent : list_agents(std::move(fleet), query).value().agents)
    names.push_back(agent.name + " " + agent.state);
  return names;
}

TEST(AgentList, PutsThoseThatNeedAttentionFirst) {
  EXPECT_THAT(listed(mixed_fleet()),
              ElementsAre("db-1 problem", "web-2 unknown", "web-3 missing", "web-1 ready", "db-2 stopped"));
}

TEST(AgentList, FiltersSortsAndPages) {
  EXPECT_THAT(listed(mixed_fleet(), {.search = "DB", .state = "ready,stopped"}), ElementsAre("db-2 stopped"));
  EXPECT_THAT(listed(mixed_fleet(), {.search = "2.3"}), ElementsAre("web-3 missing"));
  EXPECT_THAT(listed(mixed_fleet(), {.version = "0.9.0", .zone = "b"}), ElementsAre("web-2 unknown"));
  EXPECT_THAT(listed(mixed_fleet(), {.sort = "version", .offset = 2, .limit = 2}),
              ElementsAre("web-3 missing", "db-1 problem"));
  EXPECT_THAT(listed(mixed_fleet(), {.sort = "cache", .limit = 2}), ElementsAre("db-1 problem", "web-1 ready"));
  EXPECT_THAT(listed(mixed_fleet(), {.sort = "report", .limit = 1}), ElementsAre("web-3 missing"));
  EXPECT_THAT(listed(mixed_fleet(), {.offset = UINT64_MAX}), ElementsAre());
  EXPECT_EQ(list_agents(mixed_fleet(), {.state = "dead"}).error().code, Code::kInvalidArgument);
  EXPECT_EQ(list_agents(mixed_fleet(), {.sort = "size"}).error().code, Code::kInvalidArgument);
}

TEST(AgentList, CountsAllMatchesAndNotOnlyThePage) {
  const AgentList list = list_agents(mixed_fleet(), {.search = "web", .limit = 1}).value();
  EXPECT_EQ(list.total, 3U);
  EXPECT_EQ(list.versions, (AgentCounts{{"0.9.0", 2}, {"0.10.0", 1}}));
  EXPECT_EQ(list.states, (AgentCounts{{"ready", 1}, {"unknown", 1}, {"missing", 1}, {"problem", 0}, {"stopped", 0}}));
}

TEST(AgentList, AHostThatStartedAgainAtAnotherAddressIsNotMissing) {
  const auto beside_one_running_for = [](std::uint32_t uptime_s) {
    return listed(fleet_of({{.name = "vm", .address = "old", .heard_s = 500, .state = "missing"},
                            {.name = "vm", .address = "new", .heard_s = 5, .uptime_s = uptime_s}}));
  };
  EXPECT_THAT(beside_one_running_for(100), ElementsAre("vm ready"));
  EXPECT_THAT(beside_one_running_for(9000), ElementsAre("vm missing", "vm ready")) << "two hosts ran at once";
}

TEST(AgentList, NamesABoundedNumberOfMissingAgents) {
  EXPECT_THAT(shorten_missing({"a", "b", "c", "d"}, 2), ElementsAre("a", "b", testing::StartsWith("2 more agents")));
}

}  // namespace
}  // namespace kraken::health
