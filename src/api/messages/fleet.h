#pragma once
// The agents, as nodes list them for each other and for `kraken agents`. Threads: plain values.

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "src/api/messages/agent_state.h"

namespace kraken::health {

struct Fleet {
  std::vector<FleetAgent> agents{};       // those that run, as far as anybody knows
  std::vector<FleetAgent> absent{};       // missing or stopped
  bool is_full = false;                   // some absent ones may have been forgotten early
  std::vector<std::string> unanswered{};  // nodes, with their errors
  void fields(this auto& s, auto each) { KR_REQUIRED(agents) KR_SPARSE(absent, is_full) }

  static Fleet of(std::vector<FleetAgent> records, bool is_full);
  /// The missing agents, for a response that names those it could not reach. A last entry counts what does not fit.
  std::vector<std::string> missing() const;
};

/// The records of all these nodes. It takes them out.
std::vector<FleetAgent> records_of(std::vector<Fleet>& nodes);
/// Keeps the titles that fit into `bytes_max`, and adds an entry that counts the others.
std::vector<std::string> shorten_missing(std::vector<std::string> titles, std::size_t bytes_max);

struct AgentNames {
  std::set<std::string> names{};
  void fields(this auto& s, auto each) { KR_REQUIRED(names) }
};

/// An empty member selects every agent.
struct AgentQuery {
  std::string search{};  // part of a name or address, in any case
  std::string state{};   // separated by commas
  std::string version{}, zone{};
  std::string sort{};  // state (default), name, version, zone, cache or report
  std::uint64_t offset = 0, limit = 0;
  void fields(this auto& s, auto each) { KR_SPARSE(search, state, version, zone, sort, offset, limit) }
};

/// GET /agents.
struct AgentList {
  std::vector<AgentStatus> agents{};  // one page
  std::uint64_t total = 0;            // This and the counts are of all matches.
  AgentCounts states{}, versions{};
  std::vector<std::string> unanswered{};  // nodes, with their errors
  bool is_full = false;                   // as in Fleet
  void fields(this auto& s, auto each) { KR_REQUIRED(agents, total, states, versions, unanswered, is_full) }
};

}  // namespace kraken::health

namespace kraken::api {

/// Where an agent's API listens.
struct AgentAddress {
  std::string host{};
  std::uint16_t port = 0;  // 0: it has not reported one
  void fields(this auto& s, auto each) { KR_SPARSE(host, port) }
};

/// Travels as an array.
struct AgentAddresses {
  std::vector<AgentAddress> agents{};
  std::vector<AgentAddress> wire() const { return agents; }
  static Result<AgentAddresses> from_wire(std::vector<AgentAddress> all) { return AgentAddresses{std::move(all)}; }
};

}  // namespace kraken::api
