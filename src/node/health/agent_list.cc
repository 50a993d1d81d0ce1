#include "src/node/health/agent_list.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstring>
#include <set>

#include "src/base/text.h"

namespace kraken::health {
namespace {

using Order = bool (*)(const AgentStatus&, const AgentStatus&);

auto rank_of(std::string_view state) { return std::ranges::find(agent_state::kAll, state); }

/// Equal agents stay ordered by name.
Result<Order> order_named(std::string_view name) {
  using Agent = const AgentStatus&;
  if (name.empty() || name == "state") return +[](Agent a, Agent b) { return rank_of(a.state) < rank_of(b.state); };
  if (name == "name") return +[](Agent a, Agent b) { return a.name < b.name; };
  if (name == "version")
    return +[](Agent a, Agent b) { return ::strverscmp(a.version.c_str(), b.version.c_str()) < 0; };
  if (name == "zone") return +[](Agent a, Agent b) { return a.zone < b.zone; };
  if (name == "cache") return +[](Agent a, Agent b) { return a.cache_bytes > b.cache_bytes; };
  if (name == "report") return +[](Agent a, Agent b) { return a.heard_s > b.heard_s; };
  return fail(Code::kInvalidArgument, "invalid sort: expected state, name, version, zone, cache or report");
}

Result<std::set<std::string_view>> states_named(std::string_view names) {
  std::set<std::string_view> states;
  for (const std::string_view name : split(names, ',')) {
    if (rank_of(name) == agent_state::kAll.end())
      return fail(Code::kInvalidArgument, "invalid state: expected some of {}", fmt::join(agent_state::kAll, ", "));
    states.insert(name);
  }
  return states;
}

std::string version_of(const AgentStatus& agent) { return agent.version.empty() ? "unknown" : agent.version; }

}  // namespace

Result<AgentList> list_agents(Fleet fleet, const AgentQuery& query) {
  KR_TRY(const Order order, order_named(query.sort));
  KR_TRY(const auto states, states_named(query.state));
  const std::string part = lower_case(query.search);
  const auto matches = [&](const AgentStatus& agent) {
    return (states.empty() || states.contains(agent.state)) && (query.zone.empty() || agent.zone == query.zone) &&
           (query.version.empty() || version_of(agent) == query.version) &&
           (lower_case(agent.name).contains(part) || lower_case(agent.address).contains(part));
  };

  AgentList list{.unanswered = std::move(fleet.unanswered), .is_full = fleet.is_full};
  for (const std::string_view state : agent_state::kAll) list.states[std::string(state)] = 0;
  std::vector<AgentStatus*> found;
  for (auto* const agents : {&fleet.agents, &fleet.absent})
    for (FleetAgent& agent : *agents)
      if (matches(agent)) found.push_back(&agent);
  for (const AgentStatus* const agent : found) {
    ++list.states[agent->state];
    ++list.versions[version_of(*agent)];
  }
  list.total = found.size();

  std::ranges::sort(found, [order](const AgentStatus* a, const AgentStatus* b) {
    return order(*a, *b) || (!order(*b, *a) && std::tie(a->name, a->address) < std::tie(b->name, b->address));
  });
  for (std::size_t i = query.offset; i < found.size() && (query.limit == 0 || list.agents.size() < query.limit); ++i)
    list.agents.push_back(std::move(*found[i]));
  return list;
}

}  // namespace kraken::health
