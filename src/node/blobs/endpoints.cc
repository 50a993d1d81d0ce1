#include "src/node/blobs/endpoints.h"

#include <charconv>
#include <vector>

#include "http/errors.h"
#include "src/api/uber.h"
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

constexpr std::uint64_t kPatienceMax = 60'000;

using Inner = std::function<net::Task<void>(http::Exchange&)>;

/// Answers an error with its code, so that the other end has the same one.
http::Handler internal(Inner inner) {
  return [inner = std::move(inner)](http::Exchange& exchange) -> net::Task<void> {
    static constexpr auto kRun = [](const Inner* run, http::Exchange* at) -> net::Task<void> {
      auto done = co_await (*run)(*at);
      if (done || at->started()) co_return done;
      const Error& error = done.error();
      const int status = error.code == Code::kPending ? 202 : http::status_of(error.code);
      http::Headers headers{{"Content-Type", "text/plain; charset=utf-8"},
                            {std::string(kCodeHeader), std::to_string(static_cast<unsigned>(error.code))}};
      http::add_refusal(headers, error);
      std::string body = error.detail;
      auto replied = co_await at->reply(status, std::move(headers), std::move(body));
      co_return replied;
    };
    return kRun(&inner, &exchange);
  };
}

Result<std::uint64_t> number(std::string_view key, std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (ec != std::errc() || end != text.data() + text.size()) {
    return fail(Code::kInvalidArgument, "{} is not a number: \"{:.40}\"", key, text);
  }
  return value;
}

Result<std::uint64_t> number(const http::RequestHead& head, std::string_view key) {
  const auto text = head.query(key);
  if (!text) return fail(Code::kInvalidArgument, "missing query parameter {}", key);
  return number(key, *text);
}

Result<std::string> text(const http::RequestHead& head, std::string_view key) {
  auto value = head.query(key);
  if (!value || value->empty()) return fail(Code::kInvalidArgument, "missing query parameter {}", key);
  return *std::move(value);
}

http::Headers store_headers(const StoreId& store) { return {{std::string(kStoreHeader), store.str()}}; }

net::Task<void> have(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const Held held, co_await service.replicas.have_here(digest));
  http::Headers headers = store_headers(held.store);
  KR_CO_CHECK(co_await exchange.start(200, std::move(headers), held.bytes));
  auto finished = co_await exchange.finish();
  co_return finished;
}

net::Task<void> get(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const std::uint64_t offset, number(exchange.request(), "offset"));
  KR_CO_TRY(const std::uint64_t length, number(exchange.request(), "length"));
  KR_CO_TRY(auto source, co_await service.stored.open_local(digest, offset, length));
  co_return co_await content::Sender(exchange, *source).reply(200, store_headers(service.store_id()));
}

net::Task<void> reply_store(http::Exchange& exchange, StoreId store) {
  auto replied = co_await exchange.reply(200, store_headers(store), std::string());
  co_return replied;
}

net::Task<void> store(Service& service, http::Exchange& exchange) {
  http::Headers headers = store_headers(service.store_id());
  const auto room = co_await service.disk.has_room_here();
  if (room && !*room) headers.add(std::string(kFullHeader), "1");
  if (service.disk.evicts()) headers.add(std::string(kEvictsHeader), "1");
  auto replied = co_await exchange.reply(200, std::move(headers), std::string());
  co_return replied;
}

net::Task<void> stage_body(Service& service, http::Exchange& exchange, std::string transfer, std::optional<Digest> digest) {
  const http::RequestHead& head = exchange.request();
  const auto reserve = head.headers.has(kFetchedHeader) ? blob::Reserve::kHalf : blob::Reserve::kKept;
  if (!head.headers.has(kMidstatesHeader)) co_return co_await service.replicas.stage_here(std::move(transfer), digest, head.content_length, body_of(exchange), Framing::kPlain, reserve);
  std::optional<std::uint64_t> bytes;
  if (head.headers.has(kBlobBytesHeader)) {
    KR_CO_TRY(bytes, number(kBlobBytesHeader, head.headers.first(kBlobBytesHeader)));
  }
  co_return co_await service.replicas.stage_here(std::move(transfer), digest, bytes, body_of(exchange), Framing::kWithMidstates, reserve);
}

net::Task<void> put(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const std::string transfer, text(exchange.request(), "transfer"));
  KR_CO_CHECK(co_await stage_body(service, exchange, transfer, digest));
  KR_CO_TRY(const StoreId store, co_await service.replicas.place_here(transfer, digest));
  auto replied = co_await reply_store(exchange, store);
  co_return replied;
}

net::Task<void> stage(Service& service, http::Exchange& exchange) {
  std::optional<Digest> digest;
  if (const auto written = exchange.request().query("digest")) {
    KR_CO_TRY(digest, Digest::parse(*written));
  }
  KR_CO_CHECK(co_await stage_body(service, exchange, exchange.param(0), digest));
  auto replied = co_await reply_store(exchange, service.store_id());
  co_return replied;
}

net::Task<void> place(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const std::string written, text(exchange.request(), "digest"));
  KR_CO_TRY(const Digest digest, Digest::parse(written));
  KR_CO_TRY(const StoreId store, co_await service.replicas.place_here(exchange.param(0), digest));
  auto replied = co_await reply_store(exchange, store);
  co_return replied;
}

net::Task<void> discard(Service& service, http::Exchange& exchange) {
  service.replicas.discard(exchange.param(0));
  auto replied = co_await reply_store(exchange, service.store_id());
  co_return replied;
}

net::Task<void> fetch(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_CHECK(co_await service.placement.ensure_local(digest));
  auto replied = co_await reply_store(exchange, service.store_id());
  co_return replied;
}

net::Task<void> let_go(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const std::uint64_t epoch, number(exchange.request(), "epoch"));
  KR_CO_CHECK(co_await service.replicas.let_go_here(digest, epoch));
  auto replied = co_await reply_store(exchange, service.store_id());
  co_return replied;
}

net::Task<void> write_back(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(std::string place, text(exchange.request(), "place"));
  KR_CO_CHECK(co_await service.cache.write_back_here(digest, std::move(place)));
  co_return co_await reply_store(exchange, service.store_id());
}

net::Task<void> refresh(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  std::string name = exchange.request().query("namespace").value_or("");
  KR_CO_TRY(const std::uint64_t patience, number(exchange.request(), "patience_ms"));
  KR_CO_CHECK(co_await service.cache.refresh_here(std::move(name), digest, std::chrono::milliseconds(std::min(patience, kPatienceMax))));
  co_return co_await reply_store(exchange, service.store_id());
}

net::Task<void> coming(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  std::string name = exchange.request().query("namespace").value_or("");
  KR_CO_TRY(const std::uint64_t offset, number(exchange.request(), "offset"));
  std::optional<std::uint64_t> length;
  if (exchange.request().query("length")) {
    KR_CO_TRY(length, number(exchange.request(), "length"));
  }
  KR_CO_TRY(auto source, co_await service.cache.open_coming_here(std::move(name), digest, offset, length));
  http::Headers headers = store_headers(service.store_id());
  headers.add(std::string(kBlobBytesHeader), std::to_string(source->size()));
  co_return co_await content::Sender(exchange, *source).reply(200, std::move(headers));
}

net::Task<void> describe(Service& service, http::Exchange& exchange) {
  const http::RequestHead& head = exchange.request();
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const std::uint64_t of, number(head, "of"));
  KR_CO_TRY(const std::uint64_t known, number(head, "known"));
  if (of > static_cast<std::uint64_t>(HashRequest::Of::kPush)) co_return fail(Code::kUnsupported, "unknown value of={}", of);
  HashRequest request{head.query("namespace").value_or(""), digest, static_cast<HashRequest::Of>(of), {static_cast<std::uint32_t>(known), head.query("wait") == "1"}};
  KR_CO_TRY(const TorrentInfo info, co_await service.describer.describe_here(request));
  if (head.query("stream") == "1")
    co_return co_await stream_hashes(exchange, info, [&](HashQuery query) { return service.describer.describe_here({request.name, digest, request.of, query}); });
  co_return co_await exchange.reply(200, store_headers(service.store_id()), info.json());
}

net::Task<void> copy_from_swarm(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(std::string transfer, text(exchange.request(), "transfer"));
  KR_CO_CHECK(co_await service.copies.copy_here(exchange.request().query("namespace").value_or(""), digest, std::move(transfer)));
  co_return co_await reply_store(exchange, service.store_id());
}

net::Task<void> release(Service& service, http::Exchange& exchange) {
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  std::vector<Digest> digests{digest};
  const std::string also(exchange.request().query("also").value_or(""));
  for (std::size_t at = 0; at < also.size();) {
    const std::size_t end = std::min(also.find(',', at), also.size());
    KR_CO_TRY(digests.emplace_back(), Digest::parse(std::string_view(also).substr(at, end - at)));
    at = end + 1;
  }
  KR_CO_CHECK(co_await service.collector.release_here(std::move(digests)));
  auto replied = co_await reply_store(exchange, service.store_id());
  co_return replied;
}

}  // namespace

BodyReader body_of(http::Exchange& exchange) {
  return [&exchange](std::span<char> into) { return exchange.read(into); };
}

void add_internal_routes(http::Router& router, Service& service) {
  const auto add = [&](const http::Route& route, net::Task<void> (*handler)(Service&, http::Exchange&)) {
    router.add(route, internal([&service, handler](http::Exchange& exchange) { return handler(service, exchange); }));
  };
  add(api::kBetweenNodes.store, store);
  add(api::kBetweenNodes.have, have);
  add(api::kBetweenNodes.get, get);
  add(api::kBetweenNodes.put, put);
  add(api::kBetweenNodes.fetch, fetch);
  add(api::kBetweenNodes.let_go, let_go);
  add(api::kBetweenNodes.write_back, write_back);
  add(api::kBetweenNodes.refresh, refresh);
  add(api::kBetweenNodes.coming, coming);
  add(api::kBetweenNodes.hashes, describe);
  add(api::kBetweenNodes.copy, copy_from_swarm);
  add(api::kBetweenNodes.release, release);
  add(api::kBetweenNodes.stage, stage);
  add(api::kBetweenNodes.place, place);
  add(api::kBetweenNodes.discard, discard);
}

}  // namespace kraken::blobs
