#pragma once
// The settings that must be the same on all nodes, in a form that nodes can exchange and compare. Threads: pure.

#include <map>
#include <string>

#include "config/config.h"

namespace kraken::config {

/// By key: a scalar's value, or a checksum of a list or map. Secrets do not contribute. Without the hashstate.
std::map<std::string, std::string> shared_values(const NodeConfig& config);

}  // namespace kraken::config
