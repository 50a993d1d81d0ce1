#pragma once
// How commands print problems.
// Threads: the main thread.

#include "src/node/health/problems.h"

namespace kraken::tools {

void print_problem(const admin::Problem& problem);

/// Warns of each host that did not respond, and returns the exit code.
int report_unanswered(const admin::Strings& unanswered);

}  // namespace kraken::tools
