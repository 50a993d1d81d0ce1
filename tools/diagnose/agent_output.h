#pragma once
// How `status` and `agents` word the counts of agents. Threads: pure functions.

#include "src/api/messages/agent_state.h"

namespace kraken::tools {

/// Returns "1 missing, 12 ready", or "none".
std::string states_text(const health::AgentCounts& states);

}  // namespace kraken::tools
