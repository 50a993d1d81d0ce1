#include "src/api/messages/fleet.h"

#include "src/base/json_fields.h"

namespace kraken::health {

Fleet Fleet::of(std::vector<FleetAgent> records, bool is_full) {
  Fleet fleet{.is_full = is_full};
  for (FleetAgent& agent : records) (agent.is_absent() ? fleet.absent : fleet.agents).push_back(std::move(agent));
  return fleet;
}

std::vector<std::string> Fleet::missing() const {
  constexpr std::size_t kBytesMax = 8 << 10;
  std::vector<std::string> titles;
  for (const FleetAgent& agent : absent)
    if (agent.state == agent_state::kMissing) titles.push_back(agent.title());
  return shorten_missing(std::move(titles), kBytesMax);
}

std::vector<FleetAgent> records_of(std::vector<Fleet>& nodes) {
  std::vector<FleetAgent> all;
  for (Fleet& node : nodes)
    for (auto* const agents : {&node.agents, &node.absent})
      for (FleetAgent& agent : std::exchange(*agents, {})) all.push_back(std::move(agent));
  return all;
}

std::vector<std::string> shorten_missing(std::vector<std::string> titles, std::size_t bytes_max) {
  std::size_t bytes = 0;
  const std::size_t others = std::erase_if(titles, [&](const std::string& title) {
    bytes += title.size();
    return bytes > bytes_max;
  });
  if (others > 0) titles.push_back(fmt::format("{} more agents (see `kraken agents --state missing`)", others));
  return titles;
}

}  // namespace kraken::health

namespace kraken {

KR_MESSAGES(health::Fleet, health::AgentNames, health::AgentList, api::AgentAddresses)

}  // namespace kraken
