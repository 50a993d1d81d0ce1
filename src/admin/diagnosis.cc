#include "src/admin/diagnosis.h"

#include <algorithm>
#include <charconv>

#include "consensus/group/node.h"
#include "http/router.h"
#include "http/url.h"
#include "src/admin/ask_nodes.h"
#include "src/admin/peer_watch.h"
#include "src/base/events.h"
#include "src/base/human.h"
#include "src/metadata/client.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::admin {
namespace {

constexpr std::size_t kRequestsAtOnce = 128;
constexpr Duration kAgentTimeout = std::chrono::seconds(2);
constexpr std::size_t kAgentsAskedMax = 2 * kRequestsAtOnce;  // per node; two rounds fit into ask_node's timeout

net::Task<Events> latest_events(const StatusDeps& deps, std::size_t limit, bool of_this_node) {
  NodeAnswers<Events> answers;
  Events& own = answers.values.emplace_back();
  for (const events::Event& event : events::recent())
    own.events.push_back({to_rfc3339(event.time), deps.self, event.code, event.subject, event.text});
  if (!of_this_node) {
    const Question question{.target = fmt::format("/events?scope=node&limit={}", limit)};
    KR_CO_TRY(answers, co_await ask_nodes(deps, question, ready(own)));
  }
  std::multimap<std::pair<std::string, std::string>, NodeEvent> by_time;
  for (const Events& node : answers.values)
    for (const NodeEvent& event : node.events) by_time.emplace(std::pair(event.time, event.node), event);
  while (by_time.size() > limit) by_time.erase(by_time.begin());
  Events all{.unanswered = answers.unanswered()};
  for (auto& [time, event] : by_time) all.events.push_back(std::move(event));
  co_return all;
}

net::Task<void> answer_events(http::Exchange& exchange, const StatusDeps& deps) {
  const std::string text = exchange.request().query("limit").value_or("200");
  std::size_t limit = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), limit).ptr != text.data() + text.size() || limit == 0)
    co_return fail(Code::kInvalidArgument, "limit must be a positive number");
  co_return co_await respond(exchange, latest_events(deps, limit, is_for_this_node(exchange)));
}

net::Task<void> commit_and_read(const StatusDeps& deps) {
  if (const std::string why = deps.condition().not_ready.text; !why.empty())
    co_return fail(Code::kUnavailable, "{}", why);
  metadata::ShardId shard = deps.metadata->shards().at(0);
  for (const group::ShardStatus& led : deps.groups->status())
    if (led.serving && led.shard != group::kSystemShard) shard = led.shard;
  KR_CO_CHECK(co_await deps.metadata->tick(shard));
  KR_CO_CHECK(co_await deps.metadata->time(shard, metadata::Read::kLinearizable));
  co_return Result<>();
}

net::Task<Checks> own_check(const StatusDeps& deps) {
  const MonotonicTime start = system_clock().monotonic();
  const auto done = co_await net::with_deadline(std::chrono::seconds(4), commit_and_read(deps), "commit and read");
  const double took = in_seconds(system_clock().monotonic() - start);
  co_return Checks{.nodes = {{deps.self, done.has_value(), done ? "" : done.error().detail, took}}};
}

net::Task<Checks> all_checks(const StatusDeps& deps) {
  const Question question{.method = http::Method::kPost, .target = "/status/check?scope=node"};
  KR_CO_TRY(const auto answers, co_await ask_nodes(deps, question, own_check(deps)));
  Checks all;
  for (const Checks& node : answers.values) std::ranges::copy(node.nodes, std::back_inserter(all.nodes));
  for (const auto& [label, error] : answers.errors) {
    Result<NodeStatus> node = std::unexpected(error);
    if (error.code == Code::kNotFound)  // an older release, which can only say whether it is ready
      node =
          co_await ask_node<NodeStatus>(*deps.client, deps.addresses, label, http::Method::kGet, "/status?scope=node");
    all.nodes.push_back({label, node && node->ready, node ? node->not_ready : node.error().detail});
  }
  std::ranges::sort(all.nodes, {}, &NodeCheck::node);
  co_return all;
}

net::Task<Pulls> own_pulls(const StatusDeps& deps, std::string blobs, std::string only) {
  std::vector<AgentSeen> agents = deps.agents();
  std::erase_if(agents, [&](const AgentSeen& agent) { return !agent.name.starts_with(only); });
  Pulls out{.agents = agents.size(), .asked = std::min(agents.size(), kAgentsAskedMax)};
  agents.resize(out.asked);
  std::vector<net::Task<std::string>> requests;
  for (const AgentSeen& agent : agents)
    requests.push_back(
        net::with_deadline(kAgentTimeout, fetch_from_agent(*deps.client, agent, "/x/pulls?blobs=" + blobs, 8192)));
  const auto bodies = co_await net::parallel(std::move(requests), kRequestsAtOnce);
  for (std::size_t i = 0; i < agents.size(); ++i) {
    const auto pull = parse_message<AgentPull>(bodies[i].value_or(""));
    if (!pull) {
      out.unanswered.push_back(agents[i].name + ": " +
                               (bodies[i] ? "the agent returned an invalid response" : bodies[i].error().detail));
    } else if (pull->blobs > 0) {
      out.pulls.emplace_back(*pull).agent = agents[i].name;
    }
  }
  co_return out;
}

net::Task<Pulls> all_pulls(const StatusDeps& deps, std::string blobs, std::string only) {
  const Question question{.target =
                              fmt::format("/pulls?scope=node&blobs={}&agent={}", blobs, http::query_escape(only))};
  KR_CO_TRY(const auto answers, co_await ask_nodes(deps, question, own_pulls(deps, blobs, only)));
  Pulls all{.unanswered = answers.unanswered()};
  for (const Pulls& node : answers.values) {
    all.agents += node.agents;
    all.asked += node.asked;
    std::ranges::copy(node.pulls, std::back_inserter(all.pulls));
    std::ranges::copy(node.unanswered, std::back_inserter(all.unanswered));
  }
  co_return all;
}

net::Task<void> answer_pulls(http::Exchange& exchange, const StatusDeps& deps) {
  const std::string blobs = exchange.request().query("blobs").value_or("");
  const std::string agent = exchange.request().query("agent").value_or("");
  if (blobs.empty() || blobs.find_first_not_of("0123456789abcdef,") != std::string::npos)
    co_return fail(Code::kInvalidArgument, "blobs must be a comma-separated list of hexadecimal digest prefixes");
  co_return co_await respond(exchange, (is_for_this_node(exchange) ? own_pulls : all_pulls)(deps, blobs, agent));
}

}  // namespace

void add_diagnosis_routes(http::Router& router, const StatusDeps& deps) {
  router.add(http::Method::kGet, "/events", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return answer_events(exchange, deps); });
  router.add(http::Method::kPost, "/status/check", http::Need::a_node(), [&deps](http::Exchange& exchange) {
    return respond(exchange, is_for_this_node(exchange) ? own_check(deps) : all_checks(deps));
  });
  router.add(http::Method::kGet, "/pulls", http::Need::a_node(),
             [&deps](http::Exchange& exchange) { return answer_pulls(exchange, deps); });
  router.add(http::Method::kGet, "/status/peer", http::Need::a_node(), [&deps](http::Exchange& exchange) {
    return respond(exchange, ready(peer_summary(deps, exchange.request().query("agents").value_or(""))));
  });
}

}  // namespace kraken::admin
