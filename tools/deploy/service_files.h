#pragma once
// The files that an installed node or agent reads besides its configuration. Blocks.
// Threads: not on a loop.

#include "config/config.h"

namespace kraken::tools {

/// The tls.dir of an agent that enrolls without one.
inline constexpr const char* kJoinedFolder = "/var/lib/kraken/agent/tls";

/// From the process's environment, or else from /etc/default/kraken.
std::optional<std::string> service_variable(const std::string& name);

}  // namespace kraken::tools
