#include "src/node/peers/agents.h"

#include <fmt/ranges.h>

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::peers {
namespace {

using health::Fleet;
using health::FleetAgent;

net::Task<http::Answer> fetch_before(MonotonicTime deadline, net::Task<http::Answer> request) {
  constexpr Duration kAgentTimeout = std::chrono::seconds(5);
  if (system_clock().monotonic() >= deadline) co_return fail(Code::kDeadlineExceeded, "no time was left to ask it");
  co_return co_await net::with_deadline(kAgentTimeout, std::move(request));
}

}  // namespace

net::Task<http::ClientResponse> open_at_agent(http::Client& client, api::AgentAddress agent, api::Request request) {
  if (agent.port == 0) co_return fail(Code::kUnsupported, "the agent has not reported the port of its API");
  http::ClientRequest outgoing;
  outgoing.method = request.method;
  outgoing.host = std::move(agent.host);
  outgoing.port = agent.port;
  outgoing.timeout = request.timeout_or(outgoing.timeout);
  outgoing.target = std::move(request.target);
  outgoing.headers = std::move(request.headers);
  outgoing.body = std::move(request.body);
  outgoing.servers = net::Servers::kNamedOrAgents;
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(outgoing)));
  if (api::is_success(response.status)) co_return response;
  KR_CO_TRY(const http::Answer answer, co_await read_failure(std::move(response)));
  co_return std::unexpected(api::error_of(answer, "agent"));
}

net::Task<http::Answer> fetch_from_agent(http::Client& client, api::AgentAddress agent, api::Request request) {
  const std::size_t bytes_max = request.limits.response_bytes;
  KR_CO_TRY(auto response, co_await open_at_agent(client, std::move(agent), std::move(request)));
  KR_CO_TRY(std::string body, co_await response.read_all(bytes_max));
  co_return http::Answer{response.status, std::move(response.headers), std::move(body)};
}

net::Task<Fleet> Agents::list(Broadcast broadcast) const {
  broadcast.with_leaving = true;
  KR_CO_TRY(auto nodes,
            co_await deps_.nodes.call_all(api::kStatus.node_agents(), ready(deps_.own()), std::move(broadcast)));
  // A node that has left the ring may have been stopped for good.
  for (const Member& member : deps_.nodes.members())
    if (member.leaves) nodes.errors.erase(member.label);
  Fleet all =
      Fleet::of(health::settle(health::records_of(nodes.values)), std::ranges::any_of(nodes.values, &Fleet::is_full));
  all.unanswered = nodes.unanswered();
  co_return all;
}

net::Task<std::vector<Result<http::Answer>>> Agents::fetch_each(std::vector<FleetAgent> agents, api::Request request,
                                                                Duration timeout) const {
  constexpr std::size_t kAgentsAtOnce = 128, kResponseBytesMax = 4096;
  request.limits.response_bytes = kResponseBytesMax;
  const MonotonicTime deadline = system_clock().monotonic() + timeout;
  std::vector<net::Task<http::Answer>> calls;
  calls.reserve(agents.size());
  for (const FleetAgent& agent : agents)
    calls.push_back(fetch_before(deadline, fetch_from_agent(deps_.client, {agent.address, agent.port}, request)));
  co_return co_await net::parallel(std::move(calls), kAgentsAtOnce);
}

void Agents::add_route(http::Router& router) const {
  const api::Binder serve(router, std::cref(deps_));
  serve(api::kStatus.node_agents, [](const Deps& deps) { return deps.own(); });
}

Result<std::string> check_revocation(const Fleet& fleet, const std::string& name) {
  const auto& agents = fleet.agents;
  const auto host = std::ranges::find(agents, name, &FleetAgent::name);
  const bool is_label =
      host == agents.end() || host->identity.empty() || std::ranges::contains(agents, name, &FleetAgent::identity);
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

}  // namespace kraken::peers
