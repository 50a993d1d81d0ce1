#pragma once
// Filters, counts, sorts and pages the fleet, for `kraken agents` and the console. Threads: pure.

#include "src/api/messages/fleet.h"

namespace kraken::health {

/// kInvalidArgument for a state or an order that does not exist. REQUIRES: the fleet is settled.
Result<AgentList> list_agents(Fleet fleet, const AgentQuery& query);

}  // namespace kraken::health
