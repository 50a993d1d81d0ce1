#include "src/admin/ring_routes.h"

#include <charconv>

#include "consensus/group/node.h"
#include "http/router.h"
#include "http/url.h"
#include "src/admin/ask_nodes.h"

namespace kraken::admin {
namespace {

net::Task<void> say(http::Exchange& exchange, std::string text) {
  return exchange.reply(200, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(text) + "\n");
}

/// Who types this reads the answer in a terminal.
template <class T>
std::unexpected<Error> refusal(Result<T> refused) {
  refused.error().detail += '\n';
  return std::unexpected(std::move(refused).error());
}

net::Task<void> release(http::Exchange& exchange, group::Node& groups, std::string self) {
  const std::string text = exchange.request().query("shard").value_or("");
  std::uint16_t shard = 0;
  const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), shard);
  if (text.empty() || ec != std::errc{} || end != text.data() + text.size())
    co_return fail(Code::kInvalidArgument, "missing or invalid shard parameter; for example ?shard=3\n");
  if (!groups.release(kv::ShardId{shard}))
    co_return fail(Code::kConflict, "shard {} is not fenced on {}\n", shard, self);
  co_return co_await say(exchange, fmt::format("{} serves shard {} again", self, shard));
}

/// For the replacement itself, which is no member yet and cannot decide.
net::Task<void> replace_through_member(http::Exchange& exchange, const StatusDeps& cluster, std::string label) {
  Result<std::string> response = fail(Code::kUnavailable, "this node is not in a cluster yet");
  for (const StatusMember& member : cluster.members()) {
    if (member.label == cluster.self) continue;
    auto next = co_await fetch_from_node(*cluster.client, cluster.addresses, member.label, http::Method::kPost,
                                         "/ring/replace?scope=node&label=" + http::query_escape(label), kNodeTimeout);
    if (next) co_return co_await say(exchange, next->substr(0, next->find('\n')));
    if (response.error().retryable()) response = std::move(next);
  }
  co_return refusal(std::move(response));
}

/// A node that has not joined cannot authenticate users, so it names those that can.
net::Task<void> list_contacts(http::Exchange& exchange, const StatusDeps& cluster) {
  std::string hosts;
  for (const StatusMember& member : cluster.members())
    if (cluster.groups->ring()->epoch == 0 && member.label != cluster.self) hosts += member.host + "\n";
  return exchange.reply(200, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(hosts));
}

net::Task<void> replace(http::Exchange& exchange, const StatusDeps& cluster) {
  group::Node& groups = *cluster.groups;
  const std::string label = exchange.request().query("label").value_or("");
  if (label.empty()) co_return fail(Code::kInvalidArgument, "missing label parameter; for example ?label=origin2\n");
  if (groups.ring()->epoch == 0 && !is_for_this_node(exchange))
    co_return co_await replace_through_member(exchange, cluster, label);
  if (auto done = co_await groups.replace(label); !done) co_return refusal(std::move(done));
  co_return co_await say(
      exchange, fmt::format("{} is replaced and is restoring its data; follow progress with `kraken status`", label));
}

net::Task<void> adopt(http::Exchange& exchange, group::Node& groups, std::string self) {
  if (exchange.request().query("force").value_or("") != "true")
    co_return fail(Code::kInvalidArgument,
                   "rings are adopted automatically; pass ?force=true to override the safety checks\n");
  groups.force_adoption();
  co_return co_await say(exchange, fmt::format("{} skips the ring safety checks for 30 s", self));
}

net::Task<void> finish_rollout(http::Exchange& exchange, group::Node& groups) {
  auto version = co_await groups.finish_rollout();
  if (!version) co_return refusal(std::move(version));
  co_return co_await say(exchange,
                         fmt::format("cluster version {} is active; older binaries can no longer join", *version));
}

}  // namespace

void add_ring_routes(http::Router& router, const StatusDeps& cluster) {
  group::Node& groups = *cluster.groups;
  const std::string self = cluster.self;
  const auto add = [&router](const char* path, http::Handler handler) {
    router.add(http::Method::kPost, path, http::Need::a_node(), std::move(handler));
  };
  router.add(http::Method::kGet, "/ring/contacts", http::Need::nothing(),
             [&cluster](http::Exchange& exchange) { return list_contacts(exchange, cluster); });
  add("/ring/replace", [&cluster](http::Exchange& exchange) { return replace(exchange, cluster); });
  add("/ring/adopt", [&groups, self](http::Exchange& exchange) { return adopt(exchange, groups, self); });
  add("/rollout/finish", [&groups](http::Exchange& exchange) { return finish_rollout(exchange, groups); });
  add("/raft/release", [&groups, self](http::Exchange& exchange) { return release(exchange, groups, self); });
}

}  // namespace kraken::admin
