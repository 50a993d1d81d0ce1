#include "src/node/health/status.h"

#include <algorithm>

#include "consensus/group/node.h"
#include "consensus/group/system_state.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/net/deadline.h"
#include "src/node/backup/service.h"
#include "src/node/health/agent_list.h"
#include "src/node/health/cluster_status.h"
#include "src/node/health/node_status.h"
#include "src/node/health/swarm.h"
#include "src/node/peers/agents.h"
#include "src/node/tracker/agents.h"

namespace kraken::health {
namespace {

net::Task<ClusterStatus> look(const StatusDeps& deps) {
  const std::vector<peers::Member> members = deps.nodes->members();
  const peers::Broadcast question{.timeout = std::chrono::seconds(1), .with_leaving = true};
  KR_CO_TRY(auto answers,
            co_await deps.nodes->call_all(api::kStatus.node(), peers::ready(node_status(deps)), question));
  const auto rollout = answers.values.empty() ? std::nullopt : std::optional(answers.values.front().rollout);
  std::vector<NodeStatus> nodes;
  for (const peers::Member& member : members) {
    if (const auto at = std::ranges::find(answers.labels, member.label); at != answers.labels.end()) {
      nodes.push_back(std::move(answers.values.begin()[at - answers.labels.begin()]));
      nodes.back().leaves = member.leaves;
    } else if (!member.leaves || !deps.may_be_gone(member.label)) {
      nodes.push_back({.label = member.label,
                       .host = member.host,
                       .error = answers.errors[member.label].detail,
                       .weight = member.weight,
                       .leaves = member.leaves});
    }
  }
  const auto ring = deps.groups->ring();
  const auto active = static_cast<std::size_t>(std::ranges::count_if(ring->nodes, &group::RingNode::active));
  ClusterStatus out = cluster_status(std::move(nodes), ring->epoch == 0 ? members.size() : active, deps.max_replica,
                                     system_clock().wall());
  out.asked = deps.self;
  out.backup = RawJson{deps.backup->status()};
  out.rollout = rollout;
  co_return out;
}

/// While a leader hands over, nobody knows one for some milliseconds. That is no outage, and must page nobody.
net::Task<ClusterStatus> whole_status(bool is_brief, const StatusDeps& deps) {
  constexpr Duration kHandOverMax = std::chrono::milliseconds(500);
  const MonotonicTime until = system_clock().monotonic() + kHandOverMax;
  for (;;) {
    KR_CO_TRY(ClusterStatus status, co_await look(deps));
    status.is_brief = is_brief;
    if (status.summary.without_leader.empty() || system_clock().monotonic() >= until) co_return status;
    KR_CO_CHECK(co_await net::sleep_for(kHandOverMax / 10));
  }
}

net::Task<AgentList> find_agents(const StatusDeps& deps, AgentQuery query) {
  KR_CO_TRY(Fleet fleet, co_await deps.fleet->list());
  co_return list_agents(std::move(fleet), query);
}

}  // namespace

std::vector<AgentSeen> agents_seen(const StatusDeps& deps) {
  std::vector<AgentSeen> seen;
  for (auto& [agent, health] : deps.agents->list())
    seen.push_back({std::move(agent.name), std::move(agent.address), std::move(agent.problem),
                    std::chrono::duration_cast<Duration>(std::chrono::duration<double>(agent.heard_s)), agent.port,
                    std::move(health), std::move(agent.identity)});
  return seen;
}

void add_status_routes(http::Router& router, const StatusDeps& deps) {
  const api::Binder serve(router, std::cref(deps));
  serve(api::kStatus.node, node_status);
  serve(api::kStatus.cluster, std::bind_front(whole_status, false));
  serve(api::kStatus.brief, std::bind_front(whole_status, true));
  serve(api::kStatus.agents, find_agents);
  serve(api::kStatus.swarm, look_everywhere);
  serve(api::kStatus.node_swarm, look_here);
}

}  // namespace kraken::health
