#pragma once
// What is wrong, in one list: `kraken status`, `doctor`, the console and the metric kraken_problems all show this one,
// so that they agree. Threads: pure.

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/clock.h"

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

/// What it means that p2p.access is off while authentication is enabled.
inline constexpr std::string_view kOpenPeers =
    "any peer can download private images because p2p.access is off; set it to `on` once all agents are upgraded";

/// Code and subject identify a problem over time and across the nodes that report it.
struct Problem {
  std::string code = {};
  std::string node = {};     // where to act; empty: anywhere
  std::string subject = {};  // the node, backend, shard or other thing that is affected
  std::string text = {};
  std::string next = {};               // empty: that of its kind
  std::optional<WallTime> since = {};  // none: when this node first saw it
};
nlohmann::ordered_json problem_rows(const std::vector<Problem>& problems);

/// Whether `node`, an element of "nodes", knows that `label` was taken out of the ring.
bool is_removed(const nlohmann::ordered_json& node, const std::string& label);

/// One node's view: its "problems", or, without that field, those that follow from its other fields.
std::vector<Problem> problems_of_node(const nlohmann::ordered_json& node);

/// Of a whole /status, each cause once, pages first. `status` may be an older node's answer.
nlohmann::ordered_json problems_of(const nlohmann::ordered_json& status);

}  // namespace kraken::admin
