#include "src/admin/diagnosis.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "consensus/group/node.h"
#include "http/client.h"
#include "http/errors.h"
#include "http/router.h"
#include "http/url.h"
#include "src/admin/ask_node.h"
#include "src/admin/peer_watch.h"
#include "src/base/events.h"
#include "src/base/human.h"
#include "src/metadata/client.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using NodeAnswers = std::map<std::string, Result<json>>;

constexpr std::size_t kRequestsAtOnce = 128;
constexpr Duration kAgentTimeout = std::chrono::seconds(2);
constexpr std::size_t kAgentsAskedMax = 2 * kRequestsAtOnce;  // per node; two rounds fit into ask_node's timeout

net::Task<void> reply_with(http::Exchange& exchange, const json& body) {
  return exchange.reply(200, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}},
                        body.dump(-1, ' ', false, json::error_handler_t::replace) + "\n");
}

/// `own` gives this node's answer. The others get `target`, unless the request is for this node only.
net::Task<NodeAnswers> ask_nodes(const http::RequestHead& head, const StatusDeps& deps, std::string target,
                                 net::Task<json> own) {
  std::vector<std::string> labels{deps.self};
  std::vector<net::Task<json>> requests;
  requests.push_back(std::move(own));
  for (const StatusMember& node : deps.members()) {
    if (node.leaves || node.label == deps.self || head.query("scope") == "node") continue;
    labels.push_back(node.label);
    requests.push_back(ask_node(*deps.client, deps.addresses, node.label, head.method, target));
  }
  auto results = co_await net::parallel(std::move(requests), kRequestsAtOnce);
  NodeAnswers answers;
  for (std::size_t i = 0; i < labels.size(); ++i) answers.emplace(labels[i], std::move(results[i]));
  co_return answers;
}

/// Concatenates the answers' lists and adds up their counts.
json combine(const NodeAnswers& answers) {
  json all{{"unanswered", json::array()}};
  for (const auto& [label, answer] : answers) {
    if (!answer) {
      all["unanswered"].push_back(label + ": " + answer.error().detail);
      continue;
    }
    for (const auto& field : answer->items()) {
      json& sum = all[field.key()];
      if (sum.is_null()) {
        sum = field.value();
      } else if (sum.is_array()) {
        sum.insert(sum.end(), field.value().begin(), field.value().end());
      } else {
        sum = sum.get<std::size_t>() + field.value().get<std::size_t>();
      }
    }
  }
  return all;
}

net::Task<json> own_events(const StatusDeps& deps) {
  json rows = json::array();
  for (const events::Event& event : events::recent())
    rows.push_back({{"time", to_rfc3339(event.time)},
                    {"node", deps.self},
                    {"code", event.code},
                    {"subject", event.subject},
                    {"text", event.text}});
  co_return json{{"events", std::move(rows)}};
}

net::Task<void> answer_events(http::Exchange& exchange, const StatusDeps& deps) {
  const std::string text = exchange.request().query("limit").value_or("200");
  std::size_t limit = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), limit).ptr != text.data() + text.size() || limit == 0)
    co_return fail(Code::kInvalidArgument, "limit must be a positive number");
  KR_CO_TRY(const auto answers,
            co_await ask_nodes(exchange.request(), deps, "/events?scope=node&limit=" + text, own_events(deps)));
  json all = combine(answers);
  std::multimap<std::string, json> by_time;
  for (const json& event : all["events"]) by_time.emplace(event.value("time", ""), event);
  while (by_time.size() > limit) by_time.erase(by_time.begin());
  all["events"] = json::array();
  for (auto& [time, event] : by_time) all["events"].push_back(std::move(event));
  co_return co_await reply_with(exchange, all);
}

net::Task<void> commit_and_read(const StatusDeps& deps) {
  if (const std::string why = deps.condition().not_ready; !why.empty()) co_return fail(Code::kUnavailable, "{}", why);
  metadata::ShardId shard = deps.metadata->shards().at(0);
  for (const group::ShardStatus& led : deps.groups->status())
    if (led.serving && led.shard != group::kSystemShard) shard = led.shard;
  KR_CO_CHECK(co_await deps.metadata->tick(shard));
  KR_CO_CHECK(co_await deps.metadata->time(shard, metadata::Read::kLinearizable));
  co_return Result<>();
}

json check_answer(const std::string& label, const std::string& why, json took = nullptr) {
  json answer;
  answer["nodes"].push_back({{"node", label}, {"ok", why.empty()}, {"seconds", std::move(took)}, {"why", why}});
  return answer;
}

net::Task<json> own_check(const StatusDeps& deps) {
  const MonotonicTime start = system_clock().monotonic();
  const auto done = co_await net::with_deadline(std::chrono::seconds(4), commit_and_read(deps), "commit and read");
  co_return check_answer(deps.self, done ? "" : done.error().detail, in_seconds(system_clock().monotonic() - start));
}

net::Task<void> answer_check(http::Exchange& exchange, const StatusDeps& deps) {
  KR_CO_TRY(auto answers, co_await ask_nodes(exchange.request(), deps, "/status/check?scope=node", own_check(deps)));
  for (auto& [label, answer] : answers) {
    if (answer) continue;
    if (answer.error().code == Code::kNotFound)  // an older release, which can only say whether it is ready
      answer = co_await ask_node(*deps.client, deps.addresses, label, http::Method::kGet, "/status?scope=node");
    answer = check_answer(label, answer ? answer->value("not_ready", "") : answer.error().detail);
  }
  co_return co_await reply_with(exchange, combine(answers));
}

/// Copies only the known fields, because agents are not trusted.
Result<json> pull_row(const std::string& agent, const std::string& body) try {
  const json said = json::parse(body);
  json row{{"agent", agent}, {"error", said.at("error").get<std::string>()}};
  for (const char* key : {"blobs", "running", "bytes", "fetched_bytes"}) row[key] = said.at(key).get<std::uint64_t>();
  for (const char* key : {"seconds", "network_seconds", "age_seconds"}) row[key] = said.at(key).get<double>();
  return row;
} catch (const json::exception&) {
  return fail(Code::kProtocol, "the agent returned an invalid response");
}

net::Task<json> ask_for_pull(http::Client& client, AgentSeen agent, std::string blobs) {
  if (agent.port == 0) co_return fail(Code::kUnsupported, "the agent is too old to report its pulls");
  http::ClientRequest request;
  request.host = agent.address;
  request.port = agent.port;
  request.target = "/x/pulls?blobs=" + blobs;
  request.servers = net::Servers::kNamedOrAgents;
  KR_CO_TRY(auto response, co_await client.send(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(8192));
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "agent"));
  co_return pull_row(agent.name, body);
}

net::Task<json> own_pulls(const StatusDeps& deps, std::string blobs, std::string only) {
  std::vector<AgentSeen> agents = deps.agents();
  std::erase_if(agents, [&](const AgentSeen& agent) { return !agent.name.starts_with(only); });
  json out{{"agents", agents.size()}, {"pulls", json::array()}, {"unanswered", json::array()}};
  agents.resize(std::min(agents.size(), kAgentsAskedMax));
  out["asked"] = agents.size();
  std::vector<net::Task<json>> requests;
  for (const AgentSeen& agent : agents)
    requests.push_back(net::with_deadline(kAgentTimeout, ask_for_pull(*deps.client, agent, blobs)));
  auto answers = co_await net::parallel(std::move(requests), kRequestsAtOnce);
  for (std::size_t i = 0; i < agents.size(); ++i) {
    if (!answers[i]) {
      out["unanswered"].push_back(agents[i].name + ": " + answers[i].error().detail);
    } else if (answers[i]->value("blobs", 0) > 0) {
      out["pulls"].push_back(*std::move(answers[i]));
    }
  }
  co_return out;
}

net::Task<void> answer_pulls(http::Exchange& exchange, const StatusDeps& deps) {
  const std::string blobs = exchange.request().query("blobs").value_or("");
  const std::string agent = exchange.request().query("agent").value_or("");
  if (blobs.empty() || blobs.find_first_not_of("0123456789abcdef,") != std::string::npos)
    co_return fail(Code::kInvalidArgument, "blobs must be a comma-separated list of hexadecimal digest prefixes");
  std::string target = fmt::format("/pulls?scope=node&blobs={}&agent={}", blobs, http::query_escape(agent));
  KR_CO_TRY(const auto answers,
            co_await ask_nodes(exchange.request(), deps, std::move(target), own_pulls(deps, blobs, agent)));
  co_return co_await reply_with(exchange, combine(answers));
}

}  // namespace

void add_diagnosis_routes(http::Router& router, const StatusDeps& deps) {
  router.add(http::Method::kGet, "/events", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return answer_events(exchange, deps); });
  router.add(http::Method::kPost, "/status/check", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return answer_check(exchange, deps); });
  router.add(http::Method::kGet, "/pulls", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return answer_pulls(exchange, deps); });
  router.add(http::Method::kGet, "/status/peer", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return reply_with(exchange, peer_summary(deps)); });
}

}  // namespace kraken::admin
