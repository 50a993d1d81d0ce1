#pragma once
// `kraken runtime unpack`, the process that holds the container runtime's socket (src/agent/unpack). Threads: the main
// one.

#include "tools/command.h"

namespace kraken::tools {

void add_runtime_unpack(CLI::App& parent, Invocation& invocation);

}  // namespace kraken::tools
