#include "src/api/messages/agent_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <span>
#include <tuple>

namespace kraken::health {
namespace {

using Records = std::vector<AgentStatus*>;

bool has_stopped(const AgentStatus& agent) { return agent.state == agent_state::kStopped; }

/// Of two nodes' records of one agent. All nodes hear at once that it stops, so there the time must not decide.
bool replaces(const AgentStatus& one, const AgentStatus& other) {
  if (!has_stopped(one) || !has_stopped(other)) return one.heard_s < other.heard_s;
  return one.version.empty() == other.version.empty() ? one.node < other.node : other.version.empty();
}

/// REQUIRES: they have one name, and are ordered by address.
Records one_for_each_host(std::span<AgentStatus* const> namesakes) {
  Records hosts;
  for (AgentStatus* const record : namesakes) {
    if (hosts.empty() || hosts.back()->address != record->address) {
      hosts.push_back(record);
    } else if (replaces(*record, *hosts.back())) {
      hosts.back() = record;
    }
  }
  double last_report_s = std::numeric_limits<double>::max(), last_start_s = last_report_s;
  for (const AgentStatus* const host : hosts) {
    last_report_s = std::min(last_report_s, host->heard_s);
    last_start_s = std::min(last_start_s, host->heard_s + host->uptime_s);
  }
  std::erase_if(hosts, [&](const AgentStatus* host) {
    return has_stopped(*host) ? last_report_s < host->heard_s : host->is_overdue() && last_start_s < host->heard_s;
  });
  return hosts;
}

/// A clone that has kept its original's name cannot notice that itself.
void mark_clones(Records hosts) {
  std::erase_if(hosts, [](const AgentStatus* host) {
    return host->identity != host->name || host->is_overdue() || host->is_absent();
  });
  for (AgentStatus* const host : hosts)
    if (hosts.size() > 1 && host->problem.empty())
      host->problem =
          fmt::format("{} hosts share this identity; give each clone its own host name or agent.label, and enroll it",
                      hosts.size());
}

Records settle_in_place(Records records) {
  std::ranges::sort(records, {}, [](const AgentStatus* one) { return std::tie(one->name, one->address); });
  Records settled;
  for (auto first = records.begin(); first != records.end();) {
    const auto last =
        std::find_if(first, records.end(), [&](const AgentStatus* other) { return other->name != (*first)->name; });
    const Records hosts = one_for_each_host({first, last});
    mark_clones(hosts);
    settled.append_range(hosts);
    first = last;
  }
  for (AgentStatus* const agent : settled) agent->state = state_of(*agent);
  return settled;
}

}  // namespace

std::string_view state_of(const AgentStatus& agent) {
  if (agent.is_absent()) return has_stopped(agent) ? agent_state::kStopped : agent_state::kMissing;
  if (agent.is_overdue()) return agent_state::kUnknown;
  return agent.problem.empty() ? agent_state::kReady : agent_state::kProblem;
}

template <class Agent>
std::vector<Agent> settle(std::vector<Agent> records) {
  Records all;
  for (Agent& record : records) all.push_back(&record);
  std::vector<Agent> settled;
  settled.reserve(all.size());
  for (AgentStatus* const agent : settle_in_place(std::move(all)))
    settled.push_back(std::move(static_cast<Agent&>(*agent)));
  return settled;
}

template std::vector<AgentStatus> settle(std::vector<AgentStatus>);
template std::vector<FleetAgent> settle(std::vector<FleetAgent>);

}  // namespace kraken::health
