#include "tools/diagnose/problem_output.h"

#include "src/base/human.h"
#include "src/base/printable.h"
#include "tools/text.h"

namespace kraken::tools {

std::string problem_lines(const std::vector<health::Problem>& problems) {
  std::string text;
  for (const health::Problem& problem : problems)
    append_to(text, "Problem: {}\n  {}{}; next: {}\n", problem_text(problem), printable(problem.code),
              problem.since ? " since " + to_rfc3339(*problem.since) : "", problem_next(problem));
  return text;
}

}  // namespace kraken::tools
