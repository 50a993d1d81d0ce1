// kraken agents: the fleet's inventory.

#include <fmt/ranges.h>

#include "src/base/human.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/diagnose/agent_output.h"
#include "tools/diagnose/problem_output.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct AgentsArguments {
  health::AgentQuery query;
  unsigned offset = 0, limit = 0;

  void declare(Options& options) {
    options.add("search", query.search, arg::kText, "Part of a name or address");
    options.add("--state", query.state, arg::text("STATES"),
                "Only these, separated by commas: ready, problem, unknown, missing or stopped");
    options.add("--version", query.version, arg::text("VERSION"), "Only agents of this version");
    options.add("--zone", query.zone, arg::text("ZONE"), "Only agents in this zone");
    options.add("--sort", query.sort, arg::choice("ORDER", "state,name,version,zone,cache,report"),
                "Order by state (default), name, version, zone, the largest cache or the oldest report");
    options.add("--limit", limit, "List at most this many (default: all)").range(1, 1'000'000);
    options.add("--offset", offset, "Skip this many");
  }
};

std::string agent_table(const std::vector<health::AgentStatus>& agents) {
  Rows rows{{"AGENT", "ADDRESS", "STATE", "VERSION", "ZONE", "CACHE", "LAST REPORT", "PROBLEM"}};
  for (const health::AgentStatus& agent : agents)
    rows.push_back({agent.name, agent.address, agent.state, or_dash(agent.version), or_dash(agent.zone),
                    agent.cache_bytes ? human_bytes(static_cast<double>(*agent.cache_bytes)) : "-",
                    human_duration(agent.heard_s) + " ago", or_dash(quote_node(agent.problem))});
  return agents.empty() ? "" : format_table(rows) + "\n";
}

Outcome show_agents(const AgentsArguments& arguments, const AdminSession& cluster) {
  health::AgentQuery query = arguments.query;
  query.offset = arguments.offset;
  query.limit = arguments.limit;
  KR_TRY(const auto list, cluster.call(api::kStatus.agents(query)));
  std::string text = agent_table(list.agents);
  append_to(text, "Agents:   {}\n", states_text(list.states));
  std::vector<std::string> versions;
  for (const auto& [version, count] : list.versions) versions.push_back(fmt::format("{} ({})", version, count));
  if (!versions.empty()) append_to(text, "Versions: {}\n", fmt::join(versions, ", "));
  if (const std::uint64_t end = query.offset + list.agents.size(); end < list.total)
    append_to(text, "{} more; continue with --offset {}\n", list.total - end, end);
  if (list.is_full) text += "A node has reached its limit of missing and stopped agents, and forgets the oldest.\n";
  return Outcome(cluster.document("agents", list, text)).except_on(list.unanswered, "cannot see the agents of: ");
}

}  // namespace

std::string states_text(const health::AgentCounts& states) {
  std::vector<std::string> parts;
  for (const std::string_view state : health::agent_state::kAll)
    if (const auto found = states.find(std::string(state)); found != states.end() && found->second > 0)
      parts.push_back(
          fmt::format("{} {}", found->second, state == health::agent_state::kProblem ? "with a problem" : state));
  return parts.empty() ? "none" : fmt::format("{}", fmt::join(parts, ", "));
}

Commands agents_commands() {
  return {command<show_agents, AgentsArguments>(
      "agents", "List the agents with their state, version, zone, cache and last report",
      "Examples:\n  kraken agents\n  kraken agents --state missing,problem\n"
      "  kraken agents web- --version 0.7.0 --limit 50\n\n"
      "An agent is unknown after 45 seconds without a report, and missing after 90. One that shut down is stopped.\n"
      "Missing and stopped agents are listed for a day. The counts are those of all matches.\n"
      "Exits with 8 if a node did not answer.")};
}

}  // namespace kraken::tools
