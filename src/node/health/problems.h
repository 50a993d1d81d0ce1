#pragma once
// What is wrong, in one list: `kraken status`, `doctor`, the console and the metric kraken_problems all show this one,
// so that they agree. Threads: pure.

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/api/messages/status.h"

namespace kraken::admin {

struct ProblemKind {
  std::string_view code;      // stable: scripts and alerts use it
  std::string_view severity;  // page: requests fail or data is at risk; ticket: it can wait until the morning
  std::string_view next;      // the command to run, unless the problem names a better one
  std::string_view meaning;
  std::string_view remedy;
};
std::span<const ProblemKind> problem_kinds();
/// A generic kind for a code that only a newer node knows.
const ProblemKind& problem_kind(std::string_view code);
/// For a terminal: its text, and the command to run with the place to run it.
std::string problem_text(const Problem& problem);
std::string problem_next(const Problem& problem);

/// What it means that p2p.access is off while authentication is enabled.
inline constexpr std::string_view kOpenPeers =
    "any peer can download private images because p2p.access is off; set it to `on` once no agent of Uber Kraken is "
    "left";

/// A value of not_ready_code and takes_no_pushes_code.
inline std::string disk_full_code(const std::string& store) { return store + "_disk_full"; }

/// Pages first, and with `severity` and `next` filled in.
Problems ranked(Problems problems);

/// Whether `node`, an element of "nodes", knows that `label` was taken out of the ring.
bool is_removed(const NodeStatus& node, const std::string& label);

/// The problems that follow from a node's other fields. The node adds them to its "problems".
std::vector<Problem> problems_of_node(const NodeStatus& node);

/// Of a whole /status, each cause once, pages first.
Problems problems_of(const ClusterStatus& status);

}  // namespace kraken::admin
