#include "src/node/health/swarm.h"

#include <algorithm>

#include "src/api/admin.h"
#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/peers/agents.h"

namespace kraken::health {
namespace {

constexpr std::size_t kAskedMax = 64;
constexpr std::size_t kTorrentsMax = 16;  // of an agent
constexpr std::size_t kAnswerBytesMax = 1 << 20;
constexpr Duration kPatience = std::chrono::seconds(1);

struct SwarmHost {
  std::string name, peer_id, ip;
  std::vector<agent::SwarmTorrent> torrents;
  void fields(this auto& s, auto each) { KR_REQUIRED(name, peer_id, ip, torrents) }
};

/// Keeps the torrents that are most worth drawing: the busy ones, then the large ones.
SwarmHost host_of(std::string name, agent::SwarmSample sample) {
  std::ranges::sort(sample.torrents, std::greater(), [](const agent::SwarmTorrent& one) {
    return std::pair(!one.complete || !one.neighbours.empty(), one.bytes);
  });
  sample.torrents.resize(std::min(sample.torrents.size(), kTorrentsMax));
  return {std::move(name), std::move(sample.peer_id), std::move(sample.ip), std::move(sample.torrents)};
}

}  // namespace

net::Task<admin::SwarmLook> look_here(const StatusDeps& deps) {
  std::vector<AgentSeen> agents = agents_seen(deps);
  admin::SwarmLook look{.agents = agents.size()};
  agents.resize(std::min(agents.size(), kAskedMax));
  auto call = api::kAgentApi.swarm({});
  call.limits.response_bytes = kAnswerBytesMax;
  std::vector<net::Task<agent::SwarmSample>> questions;
  for (const AgentSeen& agent : agents)
    questions.push_back(net::with_deadline(kPatience, deps.fleet->call({agent.address, agent.port}, call)));
  auto samples = co_await net::parallel(std::move(questions), kAskedMax);
  for (std::size_t i = 0; i < agents.size(); ++i) {
    if (samples[i]) {
      look.hosts.push_back({message_text(host_of(agents[i].name, *std::move(samples[i])))});
    } else {
      look.unanswered.push_back(agents[i].address + ": " + samples[i].error().detail);
    }
  }
  co_return look;
}

net::Task<admin::SwarmLook> look_everywhere(const StatusDeps& deps) {
  KR_CO_TRY(auto answers,
            co_await deps.nodes->call_all(api::kStatus.node_swarm(), look_here(deps), {.with_leaving = true}));
  admin::SwarmLook look{.unanswered = answers.unanswered()};
  for (admin::SwarmLook& node : answers.values) {
    look.agents += node.agents;
    std::ranges::move(node.unanswered, std::back_inserter(look.unanswered));
    std::ranges::move(node.hosts, std::back_inserter(look.hosts));
  }
  co_return look;
}

}  // namespace kraken::health
