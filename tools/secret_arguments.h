#pragma once
// Every user of a host can read a process's arguments.

#include <span>

namespace kraken::tools {

/// Overwrites the value of --token in main's own arguments, which the process list shows. Copy them first.
void hide_secret_arguments(std::span<char*> arguments);

}  // namespace kraken::tools
