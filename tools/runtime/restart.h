#pragma once
// Restarts a container runtime from a pod that shares the host's process IDs. Blocks.

#include "src/base/error.h"

namespace kraken::tools::runtime {

/// Sends SIGTERM to the process that listens on the socket. Its supervisor starts it again; containers keep running.
Result<> restart_runtime(const std::string& socket);

}  // namespace kraken::tools::runtime
