#pragma once
// The subcommands that find and fix faults in a running installation.

#include "tools/command.h"

namespace kraken::tools {

void add_events(CLI::App& app, Invocation& invocation);
void add_top(CLI::App& app, Invocation& invocation);
void add_heal(CLI::App& app, Invocation& invocation);
void add_tune(CLI::App& app, Invocation& invocation);
void add_debug(CLI::App& app, Invocation& invocation);
void add_help(CLI::App& app, Invocation& invocation);
void add_explain_pull(CLI::App& explain, Invocation& invocation);

}  // namespace kraken::tools
