#include "src/node/tracker/agents.h"

#include <algorithm>

#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/printable.h"
#include "src/net/certificates.h"
#include "src/net/identity.h"

namespace kraken::tracker {
namespace {

/// It ends up in terminals and in JSON: everything else could be a terminal's command, or no text at all.
bool is_plain(char c) { return c >= ' ' && c <= '~'; }

/// Makes it bounded and printable, because agents are not trusted.
std::shared_ptr<const AgentHealth> sanitized(const AgentHealth& said, const std::string& name) {
  AgentHealth health{.uptime_s = said.uptime_s,
                     .policy = printable(said.policy.substr(0, 64)),
                     .version = printable(said.version.substr(0, 64)),
                     .zone = printable(said.zone.substr(0, 64)),
                     .peer_port = said.peer_port,
                     .cache_bytes = said.cache_bytes,
                     .last_pull_s = said.last_pull_s,
                     .last_hour = said.last_hour,
                     .can_encrypt = said.can_encrypt};
  health.traffic.pulls.add(said.traffic.pulls, {}, name);
  health.traffic.peers.add(said.traffic.peers, {}, name);
  constexpr std::size_t kAddressBytes = 100;  // several must fit into a request to another node
  for (const UnreachablePeer& peer : said.unreachable)
    if (health.unreachable.size() < AgentHealth::kUnreachableMax && peer.address.size() <= kAddressBytes &&
        std::ranges::all_of(peer.address, is_plain))
      health.unreachable.push_back(
          {peer.address, printable(peer.error.substr(0, Outcomes::kErrorBytesMax)), peer.port, peer.for_s});
  return std::make_shared<const AgentHealth>(std::move(health));
}

struct HeartbeatDeps {
  Agents& agents;
  std::function<ClusterInfo(const http::RequestHead&)> info;
};

Result<api::HeartbeatReply> take_heartbeat(const HeartbeatDeps& deps, const http::RequestHead& head,
                                           const api::Heartbeat& report) {
  ClusterInfo info = deps.info(head);
  const auto identity =
      head.certificate ? net::Identity::parse(head.certificate->chain.front().identity) : std::nullopt;
  KR_TRY(const std::string policy, deps.agents.hear(report, identity ? identity->label : "", info.reply.node));
  info.reply.agents = deps.agents.size();
  if (info.policy && info.policy->version != policy) info.reply.policy = *info.policy;
  return std::move(info.reply);
}

}  // namespace

Result<std::string> Agents::hear(const api::Heartbeat& report, std::string identity, const std::string& self) {
  std::pair<std::string, std::string> key{report.name, report.address};
  for (const std::string& word : {key.first, key.second})
    if (word.empty() || word.size() > kNameBytes || !std::ranges::all_of(word, is_plain))
      return fail(Code::kInvalidArgument, "an agent's name and address must be 1 to {} ASCII characters", kNameBytes);
  std::string problem = report.problem.substr(0, kProblemBytes);
  std::ranges::replace_if(problem, [](char c) { return !is_plain(c); }, ' ');
  const auto health = report.health ? sanitized(*report.health, report.name) : nullptr;

  const MonotonicTime now = clock_.monotonic();
  const std::scoped_lock lock(mutex_);
  if (report.leaves) {
    if (self.empty() || report.except != self) agents_.erase(key);
    return {};
  }
  if (agents_.size() >= kMost && !agents_.contains(key)) {
    std::erase_if(agents_, [&](const auto& agent) { return now - agent.second.at > kForgotten; });
    if (agents_.size() >= kMost)
      return fail(Code::kOverloaded, "too many agents are registered on this node (limit {})", kMost);
  }
  agents_.insert_or_assign(std::move(key), Told{.problem = std::move(problem),
                                                .at = now,
                                                .port = report.port,
                                                .health = health,
                                                .identity = std::move(identity)});
  return health ? health->policy : "";
}

std::vector<Agents::Agent> Agents::list() const {
  const MonotonicTime now = clock_.monotonic();
  std::vector<Agent> out;
  const std::scoped_lock lock(mutex_);
  for (const auto& [key, told] : agents_)
    if (now - told.at <= kForgotten)
      out.push_back({.name = key.first,
                     .address = key.second,
                     .problem = told.problem,
                     .heard = now - told.at,
                     .port = told.port,
                     .health = told.health,
                     .identity = told.identity});
  return out;
}

std::size_t Agents::size() const {
  const std::scoped_lock lock(mutex_);
  return agents_.size();
}

void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info) {
  api::Binder(router, HeartbeatDeps{agents, std::move(info)})(api::kTracker.heartbeat, take_heartbeat);
}

}  // namespace kraken::tracker
