#pragma once
// How commands show problems. Threads: pure functions.

#include <string>
#include <string_view>

#include "src/api/messages/status.h"

namespace kraken::tools {

/// It precedes each host that did not respond, in Outcome::except_on.
inline constexpr std::string_view kNoAnswerFrom = "warning: no answer from ";

/// Returns two lines for each problem.
std::string problem_lines(const std::vector<health::Problem>& problems);

}  // namespace kraken::tools
