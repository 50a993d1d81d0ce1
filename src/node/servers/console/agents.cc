#include "src/node/servers/console/agents.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "src/base/text.h"

namespace kraken::console {
namespace {

constexpr std::size_t kListedMax = 100;

nlohmann::ordered_json row_of(const admin::AgentSeen& agent, const std::string& node) {
  const double heard = std::chrono::duration<double>(agent.heard).count();
  nlohmann::ordered_json row{{"name", agent.name},
                             {"address", agent.address},
                             {"node", node},
                             {"problem", agent.problem},
                             {"heard_seconds", heard}};
  if (!agent.health) return row;
  row.update({{"version", agent.health->version},
              {"zone", agent.health->zone},
              {"cache_bytes", agent.health->cache_bytes.value_or(0)}});
  if (agent.health->last_pull_s) row["last_pull_seconds"] = heard + *agent.health->last_pull_s;
  return row;
}

}  // namespace

using json = nlohmann::ordered_json;

json find_agents(std::vector<admin::AgentSeen> agents, const std::string& node, const std::string& search) {
  const std::string part = lower_case(search);
  std::erase_if(agents, [&](const admin::AgentSeen& agent) {
    return !lower_case(agent.name).contains(part) && !lower_case(agent.address).contains(part);
  });
  json rows = json::array();
  for (const bool is_healthy : {false, true})
    for (const admin::AgentSeen& agent : agents)
      if (agent.problem.empty() == is_healthy && rows.size() < kListedMax) rows.push_back(row_of(agent, node));
  return {{"agents", rows}, {"omitted", agents.size() - rows.size()}};
}

json merge_agents(const json& results) {
  // An agent that switched nodes is known to both for a while.
  std::map<std::pair<std::string, std::string>, json> newest;
  std::size_t omitted = 0;
  for (const json& result : results) {
    omitted += result.at("omitted").get<std::size_t>();
    for (const json& agent : result.at("agents")) {
      json& known = newest[{agent.value("name", ""), agent.value("address", "")}];
      if (known.is_null() || agent.value("heard_seconds", 0.0) < known.value("heard_seconds", 0.0)) known = agent;
    }
  }
  json rows = json::array();
  for (const bool is_healthy : {false, true})
    for (const auto& [key, agent] : newest)
      if (agent.value("problem", "").empty() == is_healthy && rows.size() < kListedMax) rows.push_back(agent);
  return {{"agents", rows}, {"omitted", omitted + newest.size() - rows.size()}};
}

}  // namespace kraken::console
