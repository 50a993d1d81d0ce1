#include "src/node/peers/fleet.h"

#include "consensus/group/node.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/json_fields.h"
#include "src/net/deadline.h"
#include "src/node/peers/ask_nodes.h"

namespace kraken::admin {
namespace {

net::Task<Fleet> own_fleet(const StatusDeps& cluster) {
  Fleet fleet;
  for (const AgentSeen& agent : cluster.agents())
    fleet.agents.push_back({agent.name, agent.address, agent.identity, agent.health ? agent.health->policy : "",
                            agent.port, in_seconds(agent.heard), agent.health && agent.health->can_encrypt});
  co_return fleet;
}

net::Task<std::string> ask_before(MonotonicTime deadline, net::Task<std::string> request) {
  constexpr Duration kAgentTimeout = std::chrono::seconds(5);
  if (system_clock().monotonic() >= deadline) co_return fail(Code::kDeadlineExceeded, "no time was left to ask it");
  co_return co_await net::with_deadline(kAgentTimeout, std::move(request));
}

}  // namespace

Result<std::string> Fleet::check_revocation(const std::string& name) const {
  const auto host = std::ranges::find(agents, name, &FleetAgent::name);
  const bool is_label =
      host == agents.end() || host->identity.empty() || std::ranges::count(agents, name, &FleetAgent::identity) > 0;
  if (!is_label)
    return fail(Code::kConflict,
                "nothing was revoked: {} uses the certificate of agent:{}. Revoke that name, which locks out every "
                "host with that certificate ({} running)",
                name, host->identity, std::ranges::count(agents, host->identity, &FleetAgent::identity));
  std::vector<std::string> hosts;
  for (const FleetAgent& agent : agents)
    if (agent.identity == name) hosts.push_back(agent.title());
  if (hosts.size() < 2) return "";
  return fmt::format("these hosts shared the certificate, and are all locked out: {}", fmt::join(hosts, ", "));
}

Result<> Fleet::check_encryption() const {
  constexpr std::size_t kNamedMax = 3;
  if (!unanswered.empty())
    return fail(Code::kUnavailable, "cannot list the agents of all nodes ({}); try again", fmt::join(unanswered, "; "));
  std::vector<std::string> plain;
  for (const FleetAgent& agent : agents)
    if (!agent.can_encrypt) plain.push_back(agent.title());
  if (plain.empty()) return {};
  const std::string more = plain.size() > kNamedMax ? fmt::format(" and {} more", plain.size() - kNamedMax) : "";
  plain.resize(std::min(plain.size(), kNamedMax));
  return fail(Code::kConflict,
              "these agents may send plaintext: {}{}. Upgrade them and remove their `p2p.encryption: off`, or set "
              "that key on the nodes",
              fmt::join(plain, ", "), more);
}

// What the nodes wait for comes first, because an older one does not pass on whether its agents encrypt.
net::Task<> check_agents_for_rollout(const StatusDeps& cluster) {
  if (!cluster.finish_ends_plaintext) co_return Result<>();
  const group::Rollout rollout = cluster.groups->membership().rollout;
  if (rollout.version >= rollout.next || !rollout.waits_for.empty()) co_return Result<>();
  KR_CO_TRY(const Fleet fleet, co_await list_fleet(cluster));
  co_return fleet.check_encryption();
}

net::Task<Fleet> list_fleet(const StatusDeps& cluster) {
  KR_CO_TRY(const auto answers, co_await ask_nodes(cluster, api::kStatus.node_agents(), own_fleet(cluster)));
  Fleet all{.unanswered = answers.unanswered()};
  for (const Fleet& node : answers.values) all.agents.insert(all.agents.end(), node.agents.begin(), node.agents.end());
  // An agent that has changed nodes is known to both for a while.
  std::ranges::sort(all.agents, {}, [](const FleetAgent& one) { return std::tie(one.name, one.address, one.heard_s); });
  all.agents.erase(std::ranges::unique(all.agents, {}, &FleetAgent::title).begin(), all.agents.end());
  co_return all;
}

net::Task<std::vector<Result<std::string>>> ask_agents(http::Client& client, std::vector<FleetAgent> agents,
                                                       const http::Route& route, std::string body, Duration timeout) {
  api::Request call(route);
  call.body = std::move(body);
  constexpr std::size_t kAgentsAtOnce = 128, kResponseBytesMax = 4096;
  const MonotonicTime deadline = system_clock().monotonic() + timeout;
  std::vector<net::Task<std::string>> requests;
  for (const FleetAgent& agent : agents) {
    const AgentSeen seen{.name = {}, .address = agent.address, .problem = {}, .port = agent.port};
    requests.push_back(ask_before(deadline, fetch_from_agent(client, seen, call, kResponseBytesMax)));
  }
  co_return co_await net::parallel(std::move(requests), kAgentsAtOnce);
}

void add_fleet_route(http::Router& router, const StatusDeps& cluster) {
  const api::Binder serve(router, std::cref(cluster));
  serve(api::kStatus.node_agents, own_fleet);
}

}  // namespace kraken::admin
