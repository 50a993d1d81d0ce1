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

/// Empty unless other hosts can use the node without authentication. `own_host` is its address in the ring.
std::string open_ports_warning(const NodeConfig& config, const std::string& own_host);

}  // namespace kraken::config
