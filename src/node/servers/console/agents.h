#pragma once
// Searches the agents of a fleet that is too large to list. Threads: pure functions.

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "src/node/health/status.h"

namespace kraken::console {

/// The first agents whose name or address contains `search`, ignoring case; those with a problem come first.
/// {"agents": [{"name", "address", "node", "problem", "heard_seconds"}], "omitted": further matches}
nlohmann::ordered_json find_agents(std::vector<admin::AgentSeen> agents, const std::string& node,
                                   const std::string& search);

/// Combines an array of such results into one.
nlohmann::ordered_json merge_agents(const nlohmann::ordered_json& results);

}  // namespace kraken::console
