#include "src/admin/swarm.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/client.h"
#include "http/errors.h"
#include "src/admin/ask_node.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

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

net::Task<json> ask_agent(http::Client& client, AgentSeen agent) {
  if (agent.port == 0) co_return fail(Code::kUnsupported, "the agent is too old to report its transfers; upgrade it");
  http::ClientRequest request;
  request.host = agent.address;
  request.port = agent.port;
  request.target = "/x/swarm";
  request.servers = net::Servers::kNamedOrAgents;
  KR_CO_TRY(auto response, co_await client.send(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(kAnswerBytesMax));
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "agent"));
  co_return host_of(agent.name, body);
}

net::Task<json> look_here(const StatusDeps& deps) {
  std::vector<AgentSeen> agents = deps.agents ? deps.agents() : std::vector<AgentSeen>();
  json look{{"agents", agents.size()}, {"unanswered", json::array()}, {"hosts", json::array()}};
  agents.resize(std::min(agents.size(), kAskedMax));
  std::vector<net::Task<json>> questions;
  for (const AgentSeen& agent : agents)
    questions.push_back(net::with_deadline(kPatience, ask_agent(*deps.client, agent)));
  auto answers = co_await net::parallel(std::move(questions), kAskedMax);
  for (std::size_t i = 0; i < agents.size(); ++i) {
    if (answers[i]) {
      look["hosts"].push_back(*std::move(answers[i]));
    } else {
      look["unanswered"].push_back(agents[i].address + ": " + answers[i].error().detail);
    }
  }
  co_return look;
}

net::Task<json> look_everywhere(const StatusDeps& deps) {
  std::vector<net::Task<json>> questions;
  for (const StatusMember& member : deps.members())
    questions.push_back(member.label == deps.self ? look_here(deps)
                                                  : ask_node(*deps.client, deps.addresses, member.label,
                                                             http::Method::kGet, "/swarm/look?scope=node"));
  json look{{"agents", 0}, {"unanswered", json::array()}, {"hosts", json::array()}};
  for (auto& answer : co_await net::parallel(std::move(questions), kAskedMax)) {
    if (!answer) {
      look["unanswered"].push_back(answer.error().detail);
      continue;
    }
    look["agents"] = look.value("agents", 0) + answer->value("agents", 0);
    for (const char* list : {"unanswered", "hosts"})
      for (json& one : (*answer)[list]) look[list].push_back(std::move(one));
  }
  co_return look;
}

}  // namespace

net::Task<void> answer_swarm_look(http::Exchange& exchange, std::shared_ptr<const StatusDeps> deps) {
  auto looking = exchange.request().query("scope") == "node" ? look_here(*deps) : look_everywhere(*deps);
  KR_CO_TRY(const json look, co_await std::move(looking));
  http::Headers headers{{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}};
  co_return co_await exchange.reply(200, std::move(headers),
                                    look.dump(-1, ' ', false, json::error_handler_t::replace) + "\n");
}

}  // namespace kraken::admin
