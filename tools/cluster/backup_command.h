#pragma once
// What `kraken backup`, its drill and `kraken repair images` share. Threads: one at a time.

#include "src/api/messages/backup_request.h"
#include "tools/printer.h"

namespace kraken::tools {

/// Has a node run the operation, and emits its events and its result.
Outcome run_backup_operation(const std::string& host, const std::string& operation, const backup::Request& request,
                             Printer& out);

/// Starts a private node below `directory`, with the backup settings of `config_file`, and has it run a drill.
Outcome run_drill(const std::string& config_file, const std::string& directory, const backup::Request& request,
                  Printer& out);

}  // namespace kraken::tools
