#pragma once
// What the nodes know of an agent, and the state that follows from it. `kraken status`, `kraken agents`, the metrics
// and the console all get that state from here. Threads: plain values and pure functions.

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/message.h"

namespace kraken::health {

namespace agent_state {
inline constexpr std::string_view kProblem = "problem";  // it reports one, or shares its identity with another host
inline constexpr std::string_view kUnknown = "unknown";  // its report is overdue
inline constexpr std::string_view kMissing = "missing";  // no node has heard from it for three reports
inline constexpr std::string_view kReady = "ready";
inline constexpr std::string_view kStopped = "stopped";  // it said that it shuts down
/// Those that need attention come first.
inline constexpr std::array kAll{kProblem, kUnknown, kMissing, kReady, kStopped};
}  // namespace agent_state

struct AgentStatus {
  std::string name{}, address{}, problem{};
  std::string node{};  // the one that it reported to
  double heard_s = 0;  // ago
  bool reports_traffic = false;
  std::string identity{};  // the label in its certificate
  std::uint16_t peer_port = 0;
  std::string state{};  // A node records only missing and stopped. `settle` adds the others.
  std::string version{}, zone{};
  std::optional<std::uint64_t> cache_bytes{};
  std::optional<std::uint32_t> last_pull_s{};  // before its last report
  std::uint32_t uptime_s = 0;                  // at its last report
  void status_fields(this auto& s, auto each) {
    KR_REQUIRED(name, address, heard_s)
    KR_SPARSE(problem, node, reports_traffic, identity, peer_port, state, version, zone, cache_bytes, last_pull_s)
    KR_SPARSE(uptime_s)
  }
  void fields(this auto& s, auto each) { s.status_fields(each); }

  std::string title() const { return name + " (" + address + ")"; }
  bool is_overdue() const { return heard_s > 45; }  // agents report every 30 s
  bool is_absent() const { return state == agent_state::kMissing || state == agent_state::kStopped; }
};

/// With what nodes need in order to call the agent.
struct FleetAgent : AgentStatus {
  std::string policy{};  // the version of the AgentPolicy that it enforces
  std::uint16_t port = 0;
  bool can_encrypt = false;  // as in AgentHealth
  void fields(this auto& s, auto each) {
    s.status_fields(each);
    KR_REQUIRED(identity, policy, port) KR_SPARSE(can_encrypt)
  }
};

/// How many agents have each state, or each version.
using AgentCounts = std::map<std::string, std::uint64_t>;

std::string_view state_of(const AgentStatus& agent);

/// Turns the records of several nodes into one for each agent, with its state, ordered by name and address. A record
/// is left out if the agent has since reported to another node, or has started again at another address.
/// `Agent` is AgentStatus or FleetAgent.
template <class Agent>
std::vector<Agent> settle(std::vector<Agent> records);

}  // namespace kraken::health
