#pragma once
// The problems that follow from what clients and peers experience, whatever their cause. Threads: pure.

#include <memory>

#include "src/api/messages/admin.h"
#include "src/core/agent_health.h"

namespace kraken::health {

/// An agent that reports to this node (src/node/tracker/agents.h).
struct AgentSeen {
  std::string name;
  std::string address;
  std::string problem;                          // what it waits for; empty: nothing
  Duration heard{};                             // since then
  std::uint16_t port = 0;                       // of its API; 0: not known
  std::shared_ptr<const AgentHealth> health{};  // null: it has reported none
  std::string identity{};                       // the label in its certificate
};

Problems symptoms_of(const Traffic& traffic);

/// Adds up the traffic of a node and its agents. Appends its symptoms, including those of single hosts.
Traffic assess_traffic(const std::string& label, const Traffic& own, const std::vector<AgentSeen>& agents,
                       Problems& problems);

/// The addresses of some peers that these agents cannot reach, those with the most reports first.
std::set<std::string> suspect_peers(const std::vector<AgentSeen>& agents);
/// A problem if such a peer runs. Trackers also list peers that have stopped.
std::optional<Problem> blocked_peers(const std::vector<AgentSeen>& agents,
                                     const std::multimap<std::string, admin::AgentPresence>& running);

}  // namespace kraken::health
