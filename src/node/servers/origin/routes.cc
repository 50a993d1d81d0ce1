#include "src/node/servers/origin/routes.h"

#include "config/host.h"
#include "http/range.h"
#include "src/api/binder.h"
#include "src/api/messages/peer_context.h"
#include "src/api/uber.h"
#include "src/base/hex.h"
#include "src/base/number.h"
#include "src/node/blobs/endpoints.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/upkeep/collector.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/registry/content/sender.h"
#include "src/core/names.h"
#include "src/core/peer.h"
#include "src/node/servers/origin/handlers.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/registry.h"

namespace kraken::origin {

Result<Digest> digest_of(const http::Exchange& exchange, std::size_t param) {
  const std::string& text = exchange.param(param);
  constexpr std::string_view kPrefix = "sha256:";
  if (text.starts_with(kPrefix) && text.size() != kPrefix.size() + 64) {
    return fail(Code::kInvalidArgument, "parse digest: invalid sha256: expected 64 characters, got {} from \"{:.128}\"",
                text.size() - kPrefix.size(), std::string_view(text).substr(kPrefix.size()));
  }
  auto digest = Digest::parse(text);
  if (!digest) return fail(Code::kInvalidArgument, "parse digest: {}", digest.error().detail);
  return digest;
}

Result<> check_namespace(const http::Exchange& exchange, std::size_t param) {
  const auto parsed = Namespace::parse(exchange.param(param));
  if (!parsed) return std::unexpected(parsed.error());
  return {};
}

Result<std::optional<Repository>> reader_of(const Context& context, const std::string& name) {
  if (!context.blobs.members_only()) return std::nullopt;
  auto repository = Repository::parse(name);
  if (!repository) return fail(Code::kNotFound, "repository {:.128} not found", name);
  return *std::move(repository);
}

namespace {

net::Task<void> refuse_here(http::Exchange& exchange) {
  return api::reply_text(exchange, "this route is read-only on this port; send " + exchange.request().method_name + " to the origin port (default 15002)\n", 403);
}

net::Task<void> locations(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, digest_of(exchange, 0));
  const auto healthy = [&](const std::string& label) { return !context->healthy || context->healthy(label); };
  std::string joined;
  for (const std::string& label : context->blobs.ring()->locations(digest, context->blobs.max_replica(), healthy)) {
    const auto found = context->addresses(label);
    if (!found) continue;
    joined += (joined.empty() ? "" : ",") + config::host_with_port(found->host, found->port);
  }
  http::Headers headers{{"Origin-Locations", joined}};
  co_return co_await exchange.reply(200, std::move(headers), std::string());
}

/// The blob that the path names after its namespace.
Result<content::Checked> blob_of(const Context& context, const http::Exchange& exchange) {
  KR_TRY(const Namespace name, Namespace::parse(exchange.param(0)));
  KR_TRY(const Digest digest, digest_of(exchange, 1));
  KR_TRY(auto permit, content::Permit::for_request(exchange.request(), name));
  return context.store.check(std::move(permit), digest);
}

net::Task<void> send_blob(Shared context, http::Exchange& exchange, int status, http::Headers headers, Digest digest, content::Source& source) {
  KR_CO_TRY(const bool is_growing, co_await source.is_slow());
  std::shared_ptr<const char> stream;
  if (is_growing && source.rest().length == source.size()) {
    KR_CO_TRY(stream, context->streams->admit(digest));
  }
  co_return co_await content::Sender(exchange, source).reply(status, std::move(headers));
}

net::Task<void> get_blob(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const content::Checked blob, blob_of(*context, exchange));
  // Stock knows neither ranges nor `stale`; whoever asks for one is one of ours.
  KR_CO_TRY(const bool stale, registry::stale_asked(exchange.request()));
  const auto header = exchange.request().headers.get("Range");
  content::ReadOptions options{.waits = false};
  if (stale) options.consistency = content::Consistency::kStale;
  if (header) options.range = http::Range{};  // until the size is known
  KR_CO_TRY(const auto source, co_await context->store.open(blob.permit, blob.digest, options));
  const std::uint64_t bytes = source->size();
  http::Headers headers{{"Content-Type", "application/octet-stream"}};
  const auto range = http::parse_range(header.value_or(""), bytes);
  if (!range) {
    headers.set("Content-Range", http::unsatisfied(bytes));
    co_return co_await exchange.reply(416, std::move(headers), std::string());
  }
  if (*range) {
    headers.set("Content-Range", http::content_range(**range, bytes));
    const std::vector ranges{**range};
    if (registry::is_lazy_read(*header, ranges, bytes)) KR_CO_CHECK(co_await source->expect(ranges));
  }
  KR_CO_CHECK(source->select(range->value_or(http::Range{0, bytes})));
  co_return co_await send_blob(context, exchange, *range ? 206 : 200, std::move(headers), blob.digest, *source);
}

net::Task<void> head_blob(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const content::Checked blob, blob_of(*context, exchange));
  const std::string local = exchange.request().query("local").value_or("false");
  std::uint64_t bytes = 0;
  if (local == "true" || local == "1") {
    KR_CO_CHECK(co_await context->blobs.reader.check_member(blob));
    KR_CO_TRY(const blobs::Held held, co_await context->blobs.replicas.have_here(blob.digest));
    bytes = held.bytes;
  } else if (local == "false" || local == "0") {
    KR_CO_TRY(bytes, co_await context->store.stat(blob.permit, blob.digest));
  } else {
    co_return co_await api::reply_text(exchange, fmt::format("parse arg `local`: \"{:.40}\" is neither true nor false", local), 500);
  }
  KR_CO_CHECK(co_await exchange.start(200, http::Headers{}, bytes));
  auto finished = co_await exchange.finish();
  co_return finished;
}

net::Task<void> get_metainfo(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const content::Checked blob, blob_of(*context, exchange));
  KR_CO_CHECK(co_await context->blobs.reader.check_member(blob));
  KR_CO_TRY(const auto known, co_await context->blobs.reader.metainfo(blob.digest));
  co_return co_await api::reply_text(exchange, known->json);
}

/// Metainfo never changes here: every infohash would. What is the same is accepted.
net::Task<void> overwrite_metainfo(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, digest_of(exchange, 0));
  const std::string text = exchange.request().query("piece_length").value_or("");
  const std::uint64_t piece_length = parse_number<std::uint64_t>(text).value_or(0);
  if (piece_length == 0) {
    co_return fail(Code::kInvalidArgument, "invalid piece_length argument: \"{:.40}\" is not a positive integer", text);
  }
  KR_CO_TRY(const auto known, co_await context->blobs.reader.metainfo(digest));
  const bool same = known->metainfo.piece_length == piece_length;
  if (same) co_return co_await api::reply_text(exchange, "", 200);
  co_return co_await api::reply_text(exchange, fmt::format("cannot change the piece length of {} from {} bytes: its infohash is in use",
                                                           digest.str(), known->metainfo.piece_length), 409);
}

net::Task<void> prefetch(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const content::Checked blob, blob_of(*context, exchange));
  KR_CO_CHECK(co_await context->blobs.reader.renew(blob));
  co_return co_await exchange.reply(200);
}

/// Whoever asks says where to, so only the configured remotes count: else a node could be sent anywhere.
net::Task<void> replicate(Shared context, http::Exchange& exchange) {
  KR_CO_CHECK(check_namespace(exchange, 0));
  KR_CO_TRY(const Digest digest, digest_of(exchange, 1));
  if (!context->to_remote) co_return fail(Code::kDenied, "no remotes are configured");
  KR_CO_CHECK(co_await context->store.stat(content::Permit::for_replication(), digest));
  KR_CO_CHECK(co_await context->to_remote(exchange.param(0), digest, exchange.param(2)));
  co_return co_await exchange.reply(200);
}

net::Task<void> delete_blob(Shared context, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, digest_of(exchange, 0));
  auto removed = co_await context->blobs.collector.remove(digest);
  if (!removed && removed.error().code == Code::kConflict) {
    co_return co_await api::reply_text(exchange, std::move(removed).error().detail, 409);
  }
  if (!removed) co_return removed;
  co_return co_await exchange.reply(202);
}

net::Task<void> peer_context(Shared context, http::Exchange& exchange) {
  if (!context->peer_context) co_return fail(Code::kNotFound, "this process has no peer listener");
  const PeerContext own = context->peer_context();
  KR_CO_TRY(const PeerId id, PeerId::parse(own.peer_id_hex));
  const api::PeerContext response{.ip = own.ip, .port = own.port, .peer_id = id, .zone = own.zone, .cluster = own.cluster};
  co_return co_await api::reply_text(exchange, message_text(response) + "\n");
}

/// Nothing here is a cache: what has no backend is never evicted, and surplus copies let go by themselves.
net::Task<void> force_cleanup(Shared, http::Exchange& exchange) {
  const std::string hours = exchange.request().query("ttl_hr").value_or("");
  if (!parse_number<std::int64_t>(hours)) {
    co_return fail(Code::kInvalidArgument, "query arg ttl_hr is required and must be an integer, not \"{:.40}\"", hours);
  }
  co_return co_await api::reply_text(exchange, R"({"deleted":null,"errors":null})" "\n");
}

net::Task<void> force_cleanup_v2(Shared, http::Exchange& exchange) {
  if (!parse_number<std::int64_t>(exchange.request().query("target_util_percent").value_or(""))) {
    co_return fail(Code::kInvalidArgument, "query arg target_util_percent is required and must be an integer");
  }
  co_return co_await api::reply_text(exchange, "migration to disk.Store not yet done", 501);
}

}  // namespace

void add_route(http::Router& router, const http::Route& route, http::Handler handler) {
  router.add(route, std::move(handler));
  if (!route.ports.has(api::kRegistryPort)) router.add(route.rejecting(route.methods, api::kRegistryPort), refuse_here);
}

void add_routes(http::Router& router, Context context) {
  const auto shared = std::make_shared<const Context>(std::move(context));
  const auto add = [&](const http::Route& route, auto handler) { add_route(router, route, std::bind_front(handler, shared)); };
  add(api::kOrigin.locations, locations);
  add(api::kOrigin.get_blob, get_blob);
  add(api::kOrigin.prefetch, prefetch);
  add(api::kOrigin.replicate, replicate);
  add(api::kOrigin.head_blob, head_blob);
  add(api::kOrigin.metainfo, get_metainfo);
  add(api::kOrigin.overwrite_metainfo, overwrite_metainfo);
  add(api::kOrigin.delete_blob, delete_blob);
  add(api::kOrigin.peer_context, peer_context);
  add(api::kOrigin.force_cleanup, force_cleanup);
  add(api::kOrigin.force_cleanup_v2, force_cleanup_v2);
  add_upload_routes(router, shared);
}

}  // namespace kraken::origin
