#include "src/api/messages/status.h"

#include <algorithm>

#include "src/base/printable.h"

namespace kraken::admin {

std::string problem_text(const Problem& problem) {
  const std::string& node = problem.node;
  return printable((node.empty() ? "" : node + ": ") + problem.text);
}

std::string problem_next(const Problem& problem) {
  const std::string& node = problem.node;
  return printable(problem.next + (node.empty() ? "" : "  # on " + node));
}

bool ClusterStatus::has_problem(ProblemCode code) const {
  return std::ranges::any_of(problems, [code](const Problem& problem) { return problem.is(code); });
}

}  // namespace kraken::admin
