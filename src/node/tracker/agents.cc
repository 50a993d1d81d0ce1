#include "src/node/tracker/agents.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/router.h"
#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/net/certificates.h"
#include "src/net/identity.h"

namespace kraken::tracker {
namespace {

constexpr std::size_t kBodyBytes = 16 * 1024;

/// It ends up in terminals and in JSON: everything else could be a terminal's command, or no text at all.
bool is_plain(char c) { return c >= ' ' && c <= '~'; }

std::string text_of(const nlohmann::json& from, const char* key) {
  const auto found = from.find(key);
  return found != from.end() && found->is_string() ? found->get<std::string>() : std::string();
}

std::uint16_t port_of(const nlohmann::json& from) {
  const auto found = from.find("port");
  return found != from.end() && found->is_number_unsigned() && *found <= UINT16_MAX ? found->get<std::uint16_t>() : 0;
}

struct HealthEnvelope {
  std::optional<AgentHealth> health;
  void fields(this auto& s, auto each) { KR_SPARSE(health) }
};

/// Bounded and printable, because agents are not trusted.
Result<std::shared_ptr<const AgentHealth>> health_in(std::string_view json, const std::string& name) {
  const auto said = parse_message<HealthEnvelope>(json);
  if (!said) return fail(Code::kInvalidArgument, "invalid agent report: {}", said.error().detail);
  if (!said->health) return nullptr;
  AgentHealth health{.uptime_s = said->health->uptime_s,
                     .policy = printable(said->health->policy.substr(0, 64)),
                     .version = printable(said->health->version.substr(0, 64)),
                     .zone = printable(said->health->zone.substr(0, 64)),
                     .peer_port = said->health->peer_port,
                     .cache_bytes = said->health->cache_bytes,
                     .last_pull_s = said->health->last_pull_s,
                     .last_hour = said->health->last_hour,
                     .can_encrypt = said->health->can_encrypt};
  health.traffic.pulls.add(said->health->traffic.pulls, {}, name);
  health.traffic.peers.add(said->health->traffic.peers, {}, name);
  constexpr std::size_t kAddressBytes = 100;  // several must fit into a request to another node
  for (const UnreachablePeer& peer : said->health->unreachable)
    if (health.unreachable.size() < AgentHealth::kUnreachableMax && peer.address.size() <= kAddressBytes &&
        std::ranges::all_of(peer.address, is_plain))
      health.unreachable.push_back(
          {peer.address, printable(peer.error.substr(0, Outcomes::kErrorBytesMax)), peer.port, peer.for_s});
  return std::make_shared<const AgentHealth>(std::move(health));
}

net::Task<void> take(http::Exchange& exchange, Agents& agents, ClusterInfo info) {
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kBodyBytes));
  const auto& certificate = exchange.request().certificate;
  const auto identity = certificate ? net::Identity::parse(certificate->chain.front().identity) : std::nullopt;
  KR_CO_TRY(const std::string policy, agents.hear(body, identity ? identity->label : "", info.node));
  nlohmann::json response{{"nodes", info.nodes}, {"ready", info.is_ready}, {"agents", agents.size()}};
  response["open"] = info.is_open;
  response["names"] = info.names;
  response["p2p"]["encryption"] = info.peer_encryption;
  if (info.policy && info.policy->version != policy) response["policy"] = json_fields::encode(*info.policy);
  if (!info.id.empty()) response["cluster"] = info.id;
  if (!info.node.empty()) response["node"] = info.node;
  if (info.has_preheat) response["preheat"] = true;
  if (!info.peer_access.empty()) response["p2p"]["access"] = info.peer_access;
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, response.dump() + "\n");
}

}  // namespace

Result<std::string> Agents::hear(std::string_view json, std::string identity, const std::string& self) {
  const auto said = nlohmann::json::parse(json, nullptr, false);
  if (!said.is_object()) return fail(Code::kInvalidArgument, "the agent report must be a JSON object");
  std::pair<std::string, std::string> key{text_of(said, "name"), text_of(said, "address")};
  for (const std::string& word : {key.first, key.second})
    if (word.empty() || word.size() > kNameBytes || !std::ranges::all_of(word, is_plain))
      return fail(Code::kInvalidArgument, "an agent's name and address must be 1 to {} ASCII characters", kNameBytes);
  std::string problem = text_of(said, "problem").substr(0, kProblemBytes);
  std::ranges::replace_if(problem, [](char c) { return !is_plain(c); }, ' ');
  KR_TRY(auto health, health_in(json, key.first));

  const MonotonicTime now = clock_.monotonic();
  const std::scoped_lock lock(mutex_);
  if (const auto leaves = said.find("leaves"); leaves != said.end() && *leaves == true) {
    if (self.empty() || text_of(said, "except") != self) agents_.erase(key);
    return {};
  }
  if (agents_.size() >= kMost && !agents_.contains(key)) {
    std::erase_if(agents_, [&](const auto& agent) { return now - agent.second.at > kForgotten; });
    if (agents_.size() >= kMost)
      return fail(Code::kOverloaded, "too many agents are registered on this node (limit {})", kMost);
  }
  agents_.insert_or_assign(std::move(key), Told{.problem = std::move(problem),
                                                .at = now,
                                                .port = port_of(said),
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
  router.add(api::kTracker.heartbeat, [&agents, info = std::move(info)](http::Exchange& exchange) {
    return take(exchange, agents, info(exchange.request()));
  });
}

}  // namespace kraken::tracker
