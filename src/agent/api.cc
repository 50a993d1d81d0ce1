#include "src/agent/api.h"

#include <algorithm>
#include <vector>

#include "http/errors.h"
#include "http/request_info.h"
#include "http/router.h"
#include "src/agent/scheduler_config.h"
#include "src/api/messages/swarm.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/vitals.h"
#include "src/registry/content/sender.h"
#include "src/registry/oci/answers.h"

namespace kraken::agent {

namespace {


constexpr std::size_t kConfigBytesMax = 64 * 1024;

http::Headers text_headers() { return {{"Content-Type", "text/plain; charset=utf-8"}}; }

net::Task<void> not_here(http::Exchange& exchange) {
  http::Headers headers = text_headers();
  headers.add("X-Content-Type-Options", "nosniff");
  return exchange.reply(404, std::move(headers), "404 page not found\n");
}

/// Stock takes a bare SHA-256 here too.
Result<Digest> digest_param(const std::string& text) {
  auto digest = text.starts_with("sha256:") ? Digest::parse(text) : Digest::from_hex(text);
  if (!digest) return std::unexpected(std::move(digest).error().within("parse digest"));
  return digest;
}

net::Task<void> get_health(Api api, http::Exchange& exchange) {
  auto alive = co_await api.scheduler->probe(api.probe_timeout);
  if (!alive) co_return co_await api::reply_text(exchange, "probe torrent client: " + alive.error().detail, 500);
  co_return co_await api::reply_text(exchange, "OK");
}

net::Task<void> get_readiness(Api api, http::Exchange& exchange) {
  KR_CO_TRY(const Condition::Findings seen, co_await api.condition->look());
  if (!seen.not_ready.empty()) co_return co_await api::reply_text(exchange, "agent not ready: " + seen.not_ready, 503);
  std::string text = seen.problem().empty() ? "OK" : "OK\n" + seen.problem() + "\n";
  co_return co_await api::reply_text(exchange, std::move(text));
}

/// This process answers; whether it can do its work is another question.
net::Task<void> get_livez(const Api& /*api*/, http::Exchange& exchange) { return api::reply_text(exchange, "OK"); }

net::Task<void> get_tag(Api api, http::Exchange& exchange) {
  auto tag = QualifiedTag::parse(exchange.param(0));
  if (!tag) co_return co_await api::reply_text(exchange, tag.error().detail, 400);
  auto found = co_await api.tags->find(*tag);
  if (!found && found.error().code == Code::kNotFound) co_return co_await exchange.reply(404);
  if (!found && found.error().code == Code::kUnavailable) {
    http::Headers headers = text_headers();
    headers.add("Retry-After", "1");
    co_return co_await exchange.reply(503, std::move(headers), "get tag: " + found.error().detail);
  }
  if (!found && found.error().refused == Refused::kObject) co_return std::unexpected(found.error());
  if (!found) co_return co_await api::reply_text(exchange, "get tag: " + found.error().detail, 500);
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), tag->repository));
  KR_CO_CHECK(api.store->check(std::move(permit), found->digest));
  http::Headers headers = text_headers();
  if (found->stale) registry::add_stale_headers(headers, *found->stale);
  co_return co_await exchange.reply(200, std::move(headers), found->digest.str());
}

net::Task<void> send_blob(http::Exchange& exchange, content::SourcePtr source) {
  co_return co_await content::Sender(exchange, *source).reply(200, {{"Content-Type", "application/octet-stream"}});
}

net::Task<void> get_blob(Api api, http::Exchange& exchange) {
  auto ns = Namespace::parse(exchange.param(0));
  if (!ns) co_return co_await api::reply_text(exchange, ns.error().detail, 400);
  auto digest = digest_param(exchange.param(1));
  if (!digest) co_return co_await api::reply_text(exchange, digest.error().detail, 400);
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), *ns));
  KR_CO_CHECK(api.store->check(permit, *digest));  // a refusal is 403, unlike the failures below
  auto blob = co_await api.store->open(permit, *digest, {.must_be_complete = true});
  if (!blob && blob.error().code == Code::kNotFound) co_return co_await exchange.reply(404);
  if (!blob) {
    const int status = blob.error().code == Code::kDiskFull ? 507 : 500;
    co_return co_await api::reply_text(exchange, "download torrent: " + blob.error().detail, status);
  }
  co_return co_await send_blob(exchange, *std::move(blob));
}

/// For `kraken repair --from-agents`.
api::DigestArray post_cache(const Api& api, api::DigestLines asked) {
  std::erase_if(asked.digests, [&](const Digest& digest) { return !api.blobs->storage().cached_bytes(digest); });
  return {std::move(asked.digests)};
}

net::Task<void> get_cached(Api api, http::Exchange& exchange, api::CachedBlob blob) {
  auto cached = co_await api.store->open(content::Permit::for_replication(), blob.digest, {.from = content::ReadOptions::From::kStored});
  if (!cached && cached.error().code == Code::kNotFound) co_return co_await exchange.reply(404);
  KR_CO_TRY(auto source, std::move(cached));
  co_return co_await send_blob(exchange, std::move(source));
}

net::Task<void> delete_blob(Api api, http::Exchange& exchange) {
  auto digest = digest_param(exchange.param(0));
  if (!digest) co_return co_await api::reply_text(exchange, digest.error().detail, 400);
  auto removed = co_await api.blobs->remove_blob(*digest);
  if (!removed) co_return co_await api::reply_text(exchange, "remove torrent: " + removed.error().detail, 500);
  co_return co_await exchange.reply(200);
}

net::Task<void> get_preload(Api api, http::Exchange& exchange) {
  auto tag = QualifiedTag::parse(exchange.param(0));
  if (!tag) co_return co_await api::reply_text(exchange, tag.error().detail, 400);
  const std::string runtime = exchange.request().query("runtime").value_or("docker");
  const std::string ns = exchange.request().query("namespace").value_or("");
  auto pulled = co_await api.preload(*tag, runtime, ns);
  if (!pulled) co_return co_await api::reply_text(exchange, pulled.error().detail, pulled.error().code == Code::kInvalidArgument ? 400 : 500);
  co_return co_await exchange.reply(200);
}

net::Task<void> patch_scheduler(Api api, http::Exchange& exchange) {
  KR_CO_TRY(const auto body, co_await exchange.read_all(kConfigBytesMax));
  auto config = parse_scheduler_config(body);
  if (!config) co_return co_await api::reply_text(exchange, config.error().detail, 400);
  KR_CO_CHECK(co_await api.scheduler->reconfigure(scheduler_tuning(*config)));
  co_return co_await exchange.reply(200);
}

std::string numbers(std::string_view raw) {
  std::string out = "[";
  for (const char byte : raw) out += (out.size() > 1 ? "," : "") + std::to_string(static_cast<unsigned char>(byte));
  return out + "]";
}

net::Task<void> get_blacklist(Api api, http::Exchange& exchange) {
  KR_CO_TRY(const auto entries, co_await api.scheduler->blacklist());
  std::string body;
  for (const auto& entry : entries)
    body += fmt::format(R"({}{{"peer_id":{},"info_hash":{},"remaining":{}}})", body.empty() ? "[" : ",", numbers(entry.peer_id.raw()),
                        numbers(entry.infohash.raw()), entry.remaining.count());
  body += body.empty() ? "null\n" : "]\n";
  co_return co_await api::reply_text(exchange, std::move(body));
}

net::Task<SwarmSample> get_swarm(Api api, const http::RequestHead& head, api::SwarmQuery query) {
  KR_CO_TRY(const auto torrents, co_await api.scheduler->torrents(query.digest));
  KR_CO_TRY(const auto self, co_await api.scheduler->options());
  SwarmSample sample{self.peer_id.hex(), self.host};
  for (const p2p::TorrentStatus& one : torrents) {
    const std::string name = http::may(head, http::Verb::kList, one.ns) ? one.ns : "";
    sample.torrents.push_back({one.digest.str(), name, one.bytes, one.bytes_here, one.bytes_from_origins, one.bytes_from_peers, one.bytes_given,
                               one.is_complete, one.map, std::string(one.waits_for)});
    for (const auto& [peer, share, from, to] : one.neighbours) sample.torrents.back().neighbours.push_back({peer.peer_id.hex(), peer.ip, peer.origin, share, from, to});
  }
  co_return sample;
}

admin::AgentPull get_pulls(const Api& api, const api::PulledBlobs& asked) { return api.blobs->pulls().summary(asked.blobs, asked.repository); }

net::Task<void> get_metrics(Api api, http::Exchange& exchange) {
  api.condition->measure();
  return exchange.reply(200, {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}}, vitals::scrape());
}

Result<> post_heartbeat(const Api& api) {
  api.report_soon();
  return {};
}

}  // namespace

void add_routes(http::Router& router, Api deps) {
  using namespace api;
  // Every other method is as if the path were not there.
  const auto add = [&](const auto& route, auto handler) {
    Binder(router, deps)(route, handler);
    for (const http::Method other : http::kMethods)
      if (!route.methods.has(other)) router.add(route.rejecting(other, route.ports), not_here);
  };
  add(kProbes.agent_health, get_health);
  add(kProbes.agent_livez, get_livez);
  add(kProbes.agent_readiness, get_readiness);
  add(kProbes.agent_readyz, get_readiness);
  add(kProbes.metrics, get_metrics);
  add(kAgentApi.get_tag, get_tag);
  add(kAgentApi.get_blob, get_blob);
  add(kAgentApi.delete_blob, delete_blob);
  add(kAgentApi.preload, get_preload);
  add(kAgentApi.configure, patch_scheduler);
  add(kAgentApi.blacklist, get_blacklist);
  add(kAgentApi.pulls, get_pulls);
  add(kAgentApi.which_cached, post_cache);
  add(kAgentApi.get_cached, get_cached);
  add(kAgentApi.heartbeat, post_heartbeat);
  add(kAgentApi.swarm, get_swarm);
}

}  // namespace kraken::agent
