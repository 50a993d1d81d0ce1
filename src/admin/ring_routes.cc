#include "src/admin/ring_routes.h"

#include <charconv>

#include "consensus/group/node.h"
#include "http/router.h"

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

net::Task<void> replace(http::Exchange& exchange, group::Node& groups) {
  const std::string label = exchange.request().query("label").value_or("");
  if (label.empty()) co_return fail(Code::kInvalidArgument, "missing label parameter; for example ?label=origin2\n");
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

void add_ring_routes(http::Router& router, group::Node& groups, const std::string& self) {
  const auto add = [&router](const char* path, http::Handler handler) {
    router.add(http::Method::kPost, path, http::Need::a_node(), std::move(handler));
  };
  add("/ring/replace", [&groups](http::Exchange& exchange) { return replace(exchange, groups); });
  add("/ring/adopt", [&groups, self](http::Exchange& exchange) { return adopt(exchange, groups, self); });
  add("/rollout/finish", [&groups](http::Exchange& exchange) { return finish_rollout(exchange, groups); });
  add("/raft/release", [&groups, self](http::Exchange& exchange) { return release(exchange, groups, self); });
}

}  // namespace kraken::admin
