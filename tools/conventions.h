#pragma once
// What all commands have in common. It is added to the finished tree, so that no command can lack it. Threads: main.

#include "tools/command.h"

namespace CLI {
class Option;
}

namespace kraken::tools {

/// Both spellings of `ls` and `rm`; --if-exists for removing; --json beside --output or --host; --ca beside --host; and
/// units for options that count seconds; a name for each option's value.
void apply_conventions(CLI::App& app, Invocation& invocation);

/// What the help shows in place of the option's value, such as FILE.
std::string value_name(const CLI::Option& option);

/// Runs the parsed command, with --if-exists and the --json of a command that has no JSON of its own.
int run_command(const Invocation& invocation);

/// The innermost command that the parsed words name.
CLI::App& chosen_command(CLI::App& app);

}  // namespace kraken::tools
