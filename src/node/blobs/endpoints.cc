#include "src/node/blobs/endpoints.h"

#include "src/api/binder.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/reading/describer.h"
#include "src/node/blobs/reading/hash_stream.h"
#include "src/node/blobs/reading/replica_reader.h"
#include "src/node/blobs/receiving/swarm_copies.h"
#include "src/node/blobs/upkeep/collector.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/registry/content/sender.h"

namespace kraken::blobs {
namespace {

using api::BetweenNodes;
using api::FromStore;

http::Headers store_headers(const StoreId& store) { return api::write_response(FromStore{store}).headers; }

net::Task<FromStore> when_done(Service& service, net::Task<> work) {
  KR_CO_CHECK(co_await std::move(work));
  co_return FromStore{service.store_id()};
}

net::Task<api::StoreState> serve_store(Service& service) {
  const auto room = co_await service.disk.has_room_here();
  co_return api::StoreState{.store = service.store_id(),
                            .is_full = room && !*room,
                            .evicts = service.disk.evicts(),
                            .pin_budget = service.disk.pin_budget()};
}

net::Task<> serve_have(Service& service, http::Exchange& exchange, BetweenNodes::Blob request) {
  KR_CO_TRY(const Held held, co_await service.replicas.have_here(request.digest));
  KR_CO_CHECK(co_await exchange.start(200, store_headers(held.store), held.bytes));
  co_return co_await exchange.finish();
}

net::Task<> serve_get(Service& service, http::Exchange& exchange, BetweenNodes::Read request) {
  KR_CO_TRY(auto source, co_await service.stored.open_local(request.digest, request.offset, request.length));
  co_return co_await content::Sender(exchange, *source).reply(200, store_headers(service.store_id()));
}

net::Task<FromStore> serve_stage(Service& service, http::Exchange& exchange, BetweenNodes::Stage request) {
  if (request.name.empty()) co_return fail(Code::kInvalidArgument, "missing transfer parameter");
  api::BlobHead head;
  KR_CO_CHECK(api::read_headers(exchange.request().headers, head));
  const auto bytes = head.has_midstates ? head.bytes : exchange.request().content_length;
  const Framing framing = head.has_midstates ? Framing::kWithMidstates : Framing::kPlain;
  const auto reserve = head.is_fetched ? blob::Reserve::kHalf : blob::Reserve::kKept;
  KR_CO_CHECK(co_await service.replicas.stage_here(request.name, request.digest, bytes, body_of(exchange), framing,
                                                   reserve, head.announced_bytes.value_or(0)));
  co_return FromStore{service.store_id()};
}

net::Task<FromStore> serve_place(Service& service, BetweenNodes::Place request) {
  KR_CO_TRY(const StoreId store, co_await service.replicas.place_here(request.name, request.digest));
  co_return FromStore{store};
}

net::Task<FromStore> serve_put(Service& service, http::Exchange& exchange, BetweenNodes::Put request) {
  const BetweenNodes::Stage stage{request.transfer, request.digest};
  KR_CO_CHECK(co_await serve_stage(service, exchange, stage));
  const BetweenNodes::Place place{request.transfer, request.digest};
  co_return co_await serve_place(service, place);
}

FromStore serve_discard(Service& service, const api::ByName& transfer) {
  service.replicas.discard(transfer.name);
  return {service.store_id()};
}

net::Task<FromStore> serve_fetch(Service& service, const BetweenNodes::Blob& request) {
  return when_done(service, service.placement.ensure_local(request.digest));
}

net::Task<FromStore> serve_let_go(Service& service, const BetweenNodes::LetGo& request) {
  return when_done(service, service.replicas.let_go_here(request.digest, request.epoch));
}

net::Task<FromStore> serve_write_back(Service& service, const BetweenNodes::WriteBack& request) {
  return when_done(service, service.cache.write_back_here(request.digest, request.place));
}

net::Task<FromStore> serve_refresh(Service& service, const BetweenNodes::Refresh& request) {
  constexpr std::uint64_t kPatienceMsMax = 60'000;
  const std::chrono::milliseconds patience(std::min(request.patience_ms, kPatienceMsMax));
  return when_done(service, service.cache.refresh_here(request.name, request.digest, patience));
}

net::Task<FromStore> serve_copy(Service& service, const BetweenNodes::Copy& request) {
  return when_done(service, service.copies.copy_here(request.name, request.digest, request.transfer));
}

net::Task<FromStore> serve_release(Service& service, BetweenNodes::Release request) {
  std::vector<Digest> digests = std::move(request.also.items);
  digests.insert(digests.begin(), request.digest);
  return when_done(service, service.collector.release_here(std::move(digests)));
}

net::Task<> serve_coming(Service& service, http::Exchange& exchange, BetweenNodes::Coming request) {
  KR_CO_TRY(auto source,
            co_await service.cache.open_coming_here(request.name, request.digest, request.offset, request.length));
  http::Headers headers = store_headers(service.store_id());
  api::write_headers(api::BlobHead{.bytes = source->size()}, headers);
  co_return co_await content::Sender(exchange, *source).reply(200, std::move(headers));
}

net::Task<> serve_hashes(Service& service, http::Exchange& exchange, BetweenNodes::Hashes request) {
  if (request.of > std::to_underlying(HashRequest::Of::kPush))
    co_return fail(Code::kUnsupported, "unknown value of={}", request.of);
  const auto describe = [&](HashQuery query) {
    return service.describer.describe_here(
        {request.name, request.digest, static_cast<HashRequest::Of>(request.of), query});
  };
  KR_CO_TRY(const TorrentInfo info, co_await describe({request.known, request.wait.is_set}));
  if (request.stream.is_set) co_return co_await stream_hashes(exchange, info, describe);
  co_return co_await exchange.reply(200, store_headers(service.store_id()), info.json());
}

}  // namespace

http::BodyReader body_of(http::Exchange& exchange) {
  return [&exchange](std::span<char> into) { return exchange.read(into); };
}

void add_internal_routes(http::Router& router, Service& service) {
  const api::Binder serve(router, std::ref(service));
  serve(api::kBetweenNodes.store, serve_store);
  serve(api::kBetweenNodes.have, serve_have);
  serve(api::kBetweenNodes.get, serve_get);
  serve(api::kBetweenNodes.put, serve_put);
  serve(api::kBetweenNodes.fetch, serve_fetch);
  serve(api::kBetweenNodes.let_go, serve_let_go);
  serve(api::kBetweenNodes.write_back, serve_write_back);
  serve(api::kBetweenNodes.refresh, serve_refresh);
  serve(api::kBetweenNodes.coming, serve_coming);
  serve(api::kBetweenNodes.hashes, serve_hashes);
  serve(api::kBetweenNodes.copy, serve_copy);
  serve(api::kBetweenNodes.release, serve_release);
  serve(api::kBetweenNodes.stage, serve_stage);
  serve(api::kBetweenNodes.place, serve_place);
  serve(api::kBetweenNodes.discard, serve_discard);
}

}  // namespace kraken::blobs
