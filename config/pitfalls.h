#pragma once
// Valid settings that probably delete more, or protect less, than intended. Unlike doubts.h, these are only warnings.
// Threads: pure.

#include <string>
#include <vector>

#include "config/config.h"
#include "config/tree.h"

namespace kraken::config {

/// Each with its file, line and correction. `config` was loaded from `tree`.
std::vector<std::string> find_pitfalls(const Tree& tree, const NodeConfig& config);

}  // namespace kraken::config
