#pragma once
// What `kraken backup`, its drill and `kraken repair images` share. Threads: main's alone.

#include "src/api/messages/backup_request.h"
#include "tools/command.h"

namespace kraken::tools {

void add_backup(CLI::App& app, Invocation& invocation);

/// Has a node run the operation, prints its events and result, and returns the exit code.
int run_backup_operation(const std::string& host, const std::string& operation, const backup::Request& request,
                         Output output);

/// Starts a private node below `directory`, with the backup settings of `config_file`, and has it run a drill.
int run_drill(const std::string& config_file, const std::string& directory, const backup::Request& request,
              Output output);

}  // namespace kraken::tools
