#pragma once
// How commands print problems.
// Threads: the main thread.

#include "src/admin/status_messages.h"

namespace kraken::tools {

/// Its text, and the command to run with the place to run it.
std::string problem_text(const admin::Problem& problem);
std::string problem_next(const admin::Problem& problem);
void print_problem(const admin::Problem& problem);

/// Warns of each host that did not respond, and returns the exit code.
int report_unanswered(const admin::Strings& unanswered);

}  // namespace kraken::tools
