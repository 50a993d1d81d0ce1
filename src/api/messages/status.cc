#include "src/api/messages/status.h"

#include <algorithm>

#include "src/base/printable.h"

namespace kraken::health {

std::string problem_text(const Problem& problem) {
  const std::string& node = problem.node;
  return printable((node.empty() ? "" : node + ": ") + problem.text);
}  // namespace kraken::health

std::string problem_next(const Problem& problem) {
  const std::string& node = problem.node;
  return printable(problem.next + (node.empty() ? "" : "  # on " + node));
}

std::string state_of(const NodeStatus& node) {
  if (!node.up) return "down";
  if (node.leaves) return "leaving";
  if (!node.ready) return "waiting";
  return node.takes_no_pushes.empty() ? "ready" : "no pushes";
}

std::string state_of(const BackendStatus& backend) {
  if (!backend.why.empty()) return "failing";
  return backend.written ? "no failed writes" : "read-only";
}

bool ClusterStatus::has_problem(ProblemCode code) const {
  return std::ranges::any_of(problems, [code](const Problem& problem) { return problem.is(code); });
}

}  // namespace kraken::health
