#include "src/admin/status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "consensus/group/node.h"
#include "http/client.h"
#include "http/errors.h"
#include "http/router.h"
#include "src/admin/ask_node.h"
#include "src/admin/cluster_status.h"
#include "src/admin/node_status.h"
#include "src/admin/swarm.h"
#include "src/net/deadline.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

constexpr std::size_t kAnswerBytesMax = 8 << 20;

/// A node that is cut off from here is asked by way of another.
net::Task<std::string> fetch(const StatusDeps& deps, std::string label) {
  const auto address = deps.addresses(label);
  if (!address) co_return fail(Code::kUnavailable, "the node's address is unknown");
  http::ClientRequest request = request_for(label, *address, "/status?scope=node", std::chrono::seconds(1));
  KR_CO_TRY(http::ClientResponse response, co_await deps.client->send(std::move(request)));
  KR_CO_TRY(std::string body, co_await response.read_all(kAnswerBytesMax));
  // The relaying node's own failure to connect.
  if (response.status == 503 && address->by_way) co_return fail(Code::kUnavailable, "{:.200}", body);
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "status"));
  co_return body;
}

json absent(const StatusMember& member, const std::string& why) {
  return {{"label", member.label}, {"host", member.host}, {"weight", member.weight}, {"up", false}, {"error", why}};
}

/// What it says of itself; null: it was stopped, and nothing needs it any more.
net::Task<json> ask(std::shared_ptr<const StatusDeps> deps, StatusMember member) {
  json node;
  if (member.label == deps->self) {
    node = node_status(*deps);
  } else if (auto text = co_await fetch(*deps, member.label); !text) {
    if (member.leaves && deps->may_be_gone(member.label)) co_return json();
    node = absent(member, text.error().detail);
  } else {
    node = json::parse(*text, nullptr, false);
    if (!node.is_object() || !node.contains("shards") || !node["shards"].is_array())
      node = absent(member, "invalid status response");
  }
  if (member.leaves) node["leaves"] = true;
  co_return node;
}

net::Task<json> look(std::shared_ptr<const StatusDeps> deps) {
  json nodes = json::array();
  const std::vector<StatusMember> members = deps->members();
  for (const StatusMember& member : members) {
    KR_CO_TRY(json node, co_await ask(deps, member));
    if (!node.is_null()) nodes.push_back(std::move(node));
  }
  const auto ring = deps->groups->ring();
  const auto active = static_cast<std::size_t>(std::ranges::count_if(ring->nodes, &group::RingNode::active));
  json out = cluster_status(std::move(nodes), ring->epoch == 0 ? members.size() : active, deps->max_replica, system_clock().wall());
  out["asked"] = deps->self;
  if (deps->backup) out["backup"] = json::parse(deps->backup());
  out["rollout"] = rollout_status(deps->groups->membership().rollout);
  co_return out;
}

/// While a leader hands over, nobody knows one for some milliseconds. That is no outage, and must page nobody.
net::Task<json> whole_status(std::shared_ptr<const StatusDeps> deps) {
  constexpr Duration kHandOverMax = std::chrono::milliseconds(500);
  const MonotonicTime until = system_clock().monotonic() + kHandOverMax;
  for (;;) {
    KR_CO_TRY(json status, co_await look(deps));
    if (status["summary"]["without_leader"].empty() || system_clock().monotonic() >= until) co_return status;
    KR_CO_CHECK(co_await net::sleep_for(kHandOverMax / 10));
  }
}

net::Task<void> answer_status(http::Exchange& exchange, std::shared_ptr<const StatusDeps> deps) {
  std::string body;
  if (exchange.request().query("scope").value_or("") == "node") {
    body = node_status(*deps).dump(-1, ' ', false, json::error_handler_t::replace) + "\n";
  } else {
    KR_CO_TRY(json status, co_await whole_status(deps));
    const bool is_brief = exchange.request().query("brief") == "true";
    if (is_brief)
      for (const char* list : {"shards", "agents"}) status.erase(list);
    body = status.dump(is_brief ? -1 : 2, ' ', false, json::error_handler_t::replace) + "\n";
  }
  http::Headers headers{{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}};
  co_return co_await exchange.reply(200, std::move(headers), std::move(body));
}

}  // namespace

void add_status_routes(http::Router& router, StatusDeps deps) {
  auto shared = std::make_shared<const StatusDeps>(std::move(deps));
  router.add(http::Method::kGet, "/status", http::Need::a_node(),
             [shared](http::Exchange& exchange) { return answer_status(exchange, shared); });
  router.add(http::Method::kGet, "/swarm/look", http::Need::a_node(),
             [shared](http::Exchange& exchange) { return answer_swarm_look(exchange, shared); });
}

}  // namespace kraken::admin
