// Stock's chunked upload: POST, PATCH.., PUT. Three sets of paths (public, internal, duplicate) end in the same push: a blob
// is on a write quorum and in its record whoever brought it, so there is nothing to tell apart.

#include "http/client.h"
#include "http/url.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/number.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/endpoints.h"
#include "src/node/peers/relay.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/core/names.h"
#include "src/node/servers/origin/handlers.h"

namespace kraken::origin {
namespace {

/// "<start>-<end>", end exclusive, no unit, no total (facts §1.1).
struct Chunk {
  std::uint64_t start = 0;
  std::uint64_t end = 0;
};

Result<Chunk> parse_chunk(std::string_view header) {
  if (header.empty()) return fail(Code::kInvalidArgument, "no Content-Range header");
  const auto dash = header.find('-');
  const auto start = parse_number<std::uint64_t>(header.substr(0, dash));
  const auto end = parse_number<std::uint64_t>(header.substr(dash + 1));
  if (dash == std::string_view::npos || !start || !end || *end < *start) {
    return fail(Code::kInvalidArgument, "invalid Content-Range \"{:.80}\": expected <start>-<end>, end exclusive", header);
  }
  return Chunk{*start, *end};
}

Result<Digest> digest_to_push(const Context& context, const http::Exchange& exchange, std::size_t digest_param) {
  KR_TRY(const Digest digest, digest_of(exchange, digest_param));
  KR_CHECK(context.store.check_push(digest));
  return digest;
}

/// The session is another node's: sent there. False: it is ours, or nobody's.
net::Task<bool> forwarded(const Context& context, http::Exchange& exchange, const UploadId& id) {
  const auto owner = context.blobs.uploads.session_owner(id);
  if (peers::was_forwarded(exchange.request()) || !owner) co_return false;
  if (auto here = context.blobs.uploads.upload_bytes(id)) co_return false;
  const auto address = context.addresses(*owner);
  if (!address || id.belongs_to(context.blobs.self())) co_return false;
  auto sent = co_await peers::forward(exchange, context.client, *address);
  if (!sent && !exchange.started() && sent.error().code != Code::kUnavailable) {
    // It was reached and went while it had the request: its sessions went with it.
    co_return fail(Code::kUnavailable, "upload {} is on node {}, which is unreachable: {}", id.str(), *owner, sent.error().detail);
  }
  if (!sent) co_return std::unexpected(std::move(sent).error());
  co_return true;
}

Result<UploadId> upload_of(const Context& context, const http::Exchange& exchange, std::size_t digest_param) {
  auto id = UploadId::parse(exchange.param(digest_param + 1));
  if (!id) return fail(Code::kNotFound, "no such upload");  // not one of ours
  if (digest_param == 0) return *id;  // the path has no repository
  KR_TRY(const auto repository, reader_of(context, exchange.param(digest_param - 1)));
  if (repository && !context.blobs.uploads.is_upload_of(*repository, *id)) return fail(Code::kNotFound, "no such upload");
  return *id;
}

net::Task<void> start(Shared context, http::Exchange& exchange, std::size_t digest_param) {
  std::optional<Repository> in;      // that reads
  std::optional<Repository> pushed;  // for which it is
  if (digest_param > 0) {
    const std::string& name = exchange.param(digest_param - 1);
    KR_CO_CHECK(check_namespace(exchange, digest_param - 1));
    KR_CO_TRY(in, reader_of(*context, name));
    if (auto repository = Repository::parse(name)) pushed = *std::move(repository);
  }
  KR_CO_TRY(const Digest digest, digest_to_push(*context, exchange, digest_param));
  KR_CO_TRY(const bool there, co_await context->blobs.placement.present(digest, in));
  if (there) {
    if (digest_param > 0) KR_CO_CHECK(co_await context->blobs.cache.plan_write_back(exchange.param(0), digest));
    co_return co_await exchange.reply(409);
  }
  blobs::UploadHints hints{.digest = digest, .bytes = std::nullopt, .repository = std::move(pushed), .is_kept = true, .user = exchange.request().subject.name, .is_metered = true};
  // Stock does not look at it; what is no number is no hint.
  hints.bytes = parse_number<std::uint64_t>(exchange.request().query("size").value_or(""));
  const auto id = co_await context->blobs.uploads.start_upload(hints);
  if (!id && id.error().code == Code::kDiskFull && !peers::was_forwarded(exchange.request())) {
    KR_CO_TRY(const std::string label, co_await context->blobs.disk.room_elsewhere());
    if (const auto address = context->addresses(label)) {
      auto sent = co_await peers::forward(exchange, context->client, *address);
      co_return sent;
    }
  }
  if (!id) co_return std::unexpected(id.error());
  http::Headers headers{{"Location", id->str()}};
  co_return co_await exchange.reply(200, std::move(headers), std::string());
}

net::Task<void> patch(Shared context, http::Exchange& exchange, std::size_t digest_param) {
  KR_CO_TRY(const Digest digest, digest_to_push(*context, exchange, digest_param));
  (void)digest;  // stock does not compare it either; the commit's counts
  KR_CO_TRY(const UploadId id, upload_of(*context, exchange, digest_param));
  KR_CO_TRY(const bool elsewhere, co_await forwarded(*context, exchange, id));
  if (elsewhere) co_return Result<>();
  KR_CO_TRY(const Chunk chunk, parse_chunk(exchange.request().headers.first("Content-Range")));
  auto appended = co_await context->blobs.uploads.append(id, chunk.start, chunk.end - chunk.start, blobs::body_of(exchange),
                                                 blobs::Resent::kSkip);
  if (!appended) {
    Error error = std::move(appended).error();
    // A hole is a bad seek to stock's clients, a body that ends early its copy error.
    if (error.code == Code::kRangeNotSatisfiable) error.code = Code::kInvalidArgument;
    else if (error.code == Code::kInvalidArgument) {
      co_return co_await api::reply_text(exchange, std::move(error.detail), 500);
    }
    co_return std::unexpected(std::move(error));
  }
  co_return co_await exchange.reply(200);
}

net::Task<void> commit(Shared context, http::Exchange& exchange, std::size_t digest_param) {
  KR_CO_TRY(const Digest digest, digest_to_push(*context, exchange, digest_param));
  KR_CO_TRY(const UploadId id, upload_of(*context, exchange, digest_param));
  KR_CO_TRY(const bool elsewhere, co_await forwarded(*context, exchange, id));
  if (elsewhere) co_return Result<>();
  auto pushed = co_await context->blobs.uploads.commit(id, digest);
  if (!pushed && pushed.error().code == Code::kDigestMismatch) {
    co_return co_await api::reply_text(exchange, "move upload file to cache: verify digest: " + pushed.error().detail, 500);
  }
  if (!pushed) co_return std::unexpected(std::move(pushed).error());
  if (digest_param > 0) KR_CO_CHECK(co_await context->blobs.cache.plan_write_back(exchange.param(0), digest));
  const int status = *pushed ? 409 : 200;  // 409: it was there already, which stock's clients take for success
  co_return co_await exchange.reply(status);
}

}  // namespace

void add_upload_routes(http::Router& router, Shared context) {
  const auto add = [&](const http::Route& route, auto handler, std::size_t digest_param) {
    add_route(router, route, [context, handler, digest_param](http::Exchange& exchange) { return handler(context, exchange, digest_param); });
  };
  add(api::kOrigin.start_upload, start, 1);
  add(api::kOrigin.patch_upload, patch, 1);
  add(api::kOrigin.commit_upload, commit, 1);
  add(api::kOrigin.start_transfer, start, 0);
  add(api::kOrigin.patch_transfer, patch, 0);
  add(api::kOrigin.commit_transfer, commit, 0);
  add(api::kOrigin.commit_duplicate, commit, 1);
}

}  // namespace kraken::origin
