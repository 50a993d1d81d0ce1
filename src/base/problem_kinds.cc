#include "src/base/problem_kinds.h"

#include <algorithm>
#include <utility>

namespace kraken {

std::span<const ProblemKind> problem_kinds() {
  static constexpr ProblemKind kAll[] = {
#define KR_PROBLEM(enumerator, code, severity, ...) {code, ProblemKind::severity, __VA_ARGS__},
#include "src/base/problem_kinds.def"
#undef KR_PROBLEM
  };
  return kAll;
}

const ProblemKind& problem_kind(ProblemCode code) { return problem_kinds()[std::to_underlying(code)]; }

const ProblemKind& find_problem_kind(std::string_view code) {
  static constexpr ProblemKind kOfNewerNode{"", ProblemKind::kTicket, "kraken doctor", "", ""};
  const auto kinds = problem_kinds();
  const auto found = std::ranges::find(kinds, code, &ProblemKind::code);
  return found == kinds.end() ? kOfNewerNode : *found;
}

}  // namespace kraken
