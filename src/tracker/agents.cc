#include "src/tracker/agents.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/router.h"

namespace kraken::tracker {
namespace {

constexpr std::size_t kBodyBytes = 8 * 1024;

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

net::Task<void> take(http::Exchange& exchange, Agents& agents, ClusterInfo info) {
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kBodyBytes));
  KR_CO_CHECK(agents.hear(body));
  nlohmann::json response{{"nodes", info.nodes}, {"ready", info.is_ready}, {"agents", agents.size()}};
  if (info.has_preheat) response["preheat"] = true;
  if (!info.peer_access.empty()) response["p2p"]["access"] = info.peer_access;
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, response.dump() + "\n");
}

}  // namespace

Result<> Agents::hear(std::string_view json) {
  const auto said = nlohmann::json::parse(json, nullptr, false);
  if (!said.is_object()) return fail(Code::kInvalidArgument, "the agent report must be a JSON object");
  std::pair<std::string, std::string> key{text_of(said, "name"), text_of(said, "address")};
  for (const std::string& word : {key.first, key.second})
    if (word.empty() || word.size() > kNameBytes || !std::ranges::all_of(word, is_plain))
      return fail(Code::kInvalidArgument, "an agent's name and address must be 1 to {} ASCII characters", kNameBytes);
  std::string problem = text_of(said, "problem").substr(0, kProblemBytes);
  std::ranges::replace_if(problem, [](char c) { return !is_plain(c); }, ' ');

  const MonotonicTime now = clock_.monotonic();
  const std::scoped_lock lock(mutex_);
  if (const auto leaves = said.find("leaves"); leaves != said.end() && *leaves == true) {
    agents_.erase(key);
    return {};
  }
  if (agents_.size() >= kMost && !agents_.contains(key)) {
    std::erase_if(agents_, [&](const auto& agent) { return now - agent.second.at > kForgotten; });
    if (agents_.size() >= kMost)
      return fail(Code::kOverloaded, "too many agents are registered on this node (limit {})", kMost);
  }
  agents_.insert_or_assign(std::move(key), Told{.problem = std::move(problem), .at = now, .port = port_of(said)});
  return {};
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
                     .port = told.port});
  return out;
}

std::size_t Agents::size() const {
  const std::scoped_lock lock(mutex_);
  return agents_.size();
}

void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info) {
  router.add(http::Method::kPost, "/agents", http::Need::an_agent(),
             [&agents, info = std::move(info)](http::Exchange& exchange) {
               return take(exchange, agents, info(exchange.request()));
             });
}

}  // namespace kraken::tracker
