#include "tools/diagnose/problem_output.h"

#include "src/base/printable.h"
#include "tools/command.h"

namespace kraken::tools {

void print_problem(const admin::Problem& problem) {
  fmt::print("Problem: {}\n  {}{}; next: {}\n", problem_text(problem), printable(problem.code),
             problem.since ? " since " + to_rfc3339(*problem.since) : "", problem_next(problem));
}

int report_unanswered(const admin::Strings& unanswered) {
  for (const std::string& why : unanswered) fmt::print(stderr, "kraken: warning: no answer from {}\n", printable(why));
  return unanswered.empty() ? kExitOk : kExitPartial;
}

}  // namespace kraken::tools
