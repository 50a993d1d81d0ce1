#pragma once
// Turns the selectors of a job into its targets. A selector is a name, a shell pattern, "all" or a percentage. A target
// is an agent's name, or NAME@ADDRESS where several agents share a name. Threads: pure functions.

#include "src/api/messages/preheat.h"

namespace kraken::preheat {

using Targets = std::set<std::string>;

inline constexpr std::string_view kIncompleteRoster =
    "a node was unreachable or had just started, so the selection may lack some of its agents";

/// The running agents, as far as the nodes have listed them.
struct Roster {
  AddressesByName agents{};
  bool is_complete = true;
  AddressesByName missing{};
};

struct Selection {
  Targets agents{};
  std::vector<std::string> open_patterns{};  // those that may match more agents, because the roster was incomplete
  std::vector<std::string> missing{};        // see missing_among
};

/// kNotFound if a selector other than a name matches no agent.
Result<Selection> select_agents(const Roster& roster, const std::vector<std::string>& selectors);
/// The missing agents that the patterns or "all" would have selected, shortened to fit into a job.
std::vector<std::string> missing_among(const Roster& roster, const std::vector<std::string>& selectors);
/// The targets of one selector, which may be none.
Result<Targets> targets_of(const Roster& roster, const std::string& selector);

}  // namespace kraken::preheat
