#pragma once
// Whose configuration a file is, where nobody said so.

#include "config/load.h"

namespace kraken::tools {

/// A file is an agent's if it has an `agent` section, or none of a node's. Both accept Uber Kraken's keys, so such a
/// file belongs to the one that uses more of them.
bool is_agents_file(const config::LoadOptions& options);

}  // namespace kraken::tools
