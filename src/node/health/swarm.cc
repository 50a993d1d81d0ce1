#include "src/node/health/swarm.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/api/admin.h"
#include "src/api/uber.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/peers/agents.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr std::size_t kAskedMax = 64;
constexpr std::size_t kTorrentsMax = 16;  // of an agent
constexpr std::size_t kAnswerBytesMax = 1 << 20;
constexpr int kDepthMax = 8;  // writing JSON takes a frame of the stack for each level
constexpr Duration kPatience = std::chrono::seconds(1);

/// With the torrents that are most worth drawing: the busy ones, then the large ones.
Result<json> host_of(const std::string& name, const std::string& answer) try {
  json said = json::parse(answer, [](int depth, json::parse_event_t, const json&) { return depth < kDepthMax; });
  auto& torrents = said.at("torrents").get_ref<json::array_t&>();
  std::ranges::sort(torrents, std::greater(), [](const json& one) {
    return std::pair(one.at("complete") != true || !one.at("neighbours").empty(), one.at("bytes").get<double>());
  });
  torrents.resize(std::min(torrents.size(), kTorrentsMax));
  return json{
      {"name", name}, {"peer_id", said.at("peer_id")}, {"ip", said.at("ip")}, {"torrents", std::move(torrents)}};
} catch (const json::exception&) {
  return fail(Code::kProtocol, "the agent returned an invalid response");
}

}  // namespace

net::Task<SwarmLook> look_here(const StatusDeps& deps) {
  std::vector<AgentSeen> agents = agents_seen(deps);
  SwarmLook look{.agents = agents.size()};
  agents.resize(std::min(agents.size(), kAskedMax));
  std::vector<net::Task<std::string>> questions;
  for (const AgentSeen& agent : agents)
    questions.push_back(net::with_deadline(
        kPatience,
        deps.fleet->fetch({agent.address, agent.port}, api::Request(api::kAgentApi.swarm), kAnswerBytesMax)));
  const auto bodies = co_await net::parallel(std::move(questions), kAskedMax);
  for (std::size_t i = 0; i < agents.size(); ++i) {
    if (const auto host = host_of(agents[i].name, bodies[i].value_or(""))) {
      look.hosts.push_back({message_text(*host)});
    } else {
      look.unanswered.push_back(agents[i].address + ": " + (bodies[i] ? host.error() : bodies[i].error()).detail);
    }
  }
  co_return look;
}

net::Task<SwarmLook> look_everywhere(const StatusDeps& deps) {
  KR_CO_TRY(auto answers,
            co_await deps.nodes->call_all(api::kStatus.node_swarm(), look_here(deps), {.with_leaving = true}));
  SwarmLook look{.unanswered = answers.unanswered()};
  for (SwarmLook& node : answers.values) {
    look.agents += node.agents;
    std::ranges::move(node.unanswered, std::back_inserter(look.unanswered));
    std::ranges::move(node.hosts, std::back_inserter(look.hosts));
  }
  co_return look;
}

}  // namespace kraken::admin
