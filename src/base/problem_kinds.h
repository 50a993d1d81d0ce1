#pragma once
// The kinds of problem that `kraken status`, `doctor`, the console and the metric kraken_problems report.
// problem_kinds.def declares them. Threads: constants.

#include <cstdint>
#include <span>
#include <string_view>

namespace kraken {

enum class ProblemCode : std::uint8_t {
#define KR_PROBLEM(enumerator, ...) enumerator,
#include "src/base/problem_kinds.def"
#undef KR_PROBLEM
};

struct ProblemKind {
  static constexpr std::string_view kPage = "page";      // requests fail, or data is at risk
  static constexpr std::string_view kTicket = "ticket";  // it can wait until the morning

  std::string_view code;  // stable: scripts and alerts use it
  std::string_view severity;
  std::string_view next;  // the command to run, unless the problem names a better one
  std::string_view meaning;
  std::string_view remedy;
};

std::span<const ProblemKind> problem_kinds();
const ProblemKind& problem_kind(ProblemCode code);
/// Looks up a code that a user typed or a node sent. An unknown one gets a generic kind whose `code` is empty.
const ProblemKind& find_problem_kind(std::string_view code);

/// The text of kOpenPeers, which the log and `kraken doctor` also show.
inline constexpr std::string_view kOpenPeersText =
    "any peer can download private images because p2p.access is off; set it to `on` once no agent of Uber Kraken is "
    "left";

}  // namespace kraken
