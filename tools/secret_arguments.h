#pragma once
// Hides secrets in the arguments of this process, which every user of the host can read.
// Threads: main, before any other starts.

#include <span>

namespace kraken::tools {

/// Overwrites the value of --token in main's own arguments, which the process list shows. Copy them first.
void hide_secret_arguments(std::span<char*> arguments);

}  // namespace kraken::tools
