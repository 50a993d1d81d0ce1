#include "src/node/tracker/routes.h"

#include <algorithm>
#include <charconv>

#include "http/errors.h"
#include "http/exchange.h"
#include "http/router.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/node/blobs/reading/hash_stream.h"
#include "src/node/tracker/announce.h"
#include "src/node/tracker/batches.h"
#include "src/node/tracker/grants.h"

namespace kraken::tracker {

namespace {

constexpr std::size_t kHoldersMax = 16;

class Handlers {
 public:
  explicit Handlers(Deps deps) : deps_(std::move(deps)) {}

  net::Task<> announce_v1(http::Exchange& exchange) { return announce(exchange, false); }
  net::Task<> announce_v2(http::Exchange& exchange) { return announce(exchange, true); }
  net::Task<> announce_digest(http::Exchange& exchange);
  net::Task<> metainfo(http::Exchange& exchange);

 private:
  net::Task<> announce(http::Exchange& exchange, bool infohash_in_path);
  net::Task<> describe(http::Exchange& exchange, content::Permit permit, Digest digest, std::string known);
  net::Task<TorrentInfo> poll(content::Permit permit, Digest digest, HashQuery query);
  net::Task<std::vector<PeerInfo>> handout(InfoHash infohash, Digest digest, PeerInfo peer, bool ours, std::vector<std::string> growing_at);

  net::Task<std::string> grant(const http::RequestHead& head, Announce announce) {
    if (deps_.grants == nullptr) co_return std::string();
    co_return co_await deps_.grants->grant(head, std::move(announce));
  }

  const Deps deps_;
};

net::Task<std::vector<PeerInfo>> Handlers::handout(InfoHash infohash, Digest digest, PeerInfo peer, bool ours, std::vector<std::string> growing_at) {
  const Zone zone = Zone::of(peer.peer_id);
  auto others = deps_.peers->announce(infohash, digest, peer, peer.complete ? 0 : sample_size(zone, deps_.announce_limit));
  if (peer.complete) co_return std::vector<PeerInfo>{};
  keep_near(others.peers, zone, deps_.announce_limit);
  if (!growing_at.empty()) {
    std::ranges::move(deps_.holders->of_growing(growing_at), std::back_inserter(others.peers));
    co_return std::move(others.peers);
  }
  std::vector<PeerInfo> peers;
  // Without the directory an announce still finds the agents.
  if (auto holders = co_await deps_.holders->holders(digest); holders) peers = std::move(*holders);
  std::erase_if(peers, [&peer](const PeerInfo& holder) { return holder.peer_id == peer.peer_id; });
  if (peers.size() > kHoldersMax) peers.resize(kHoldersMax);
  const auto is_near = [&](const PeerInfo& holder) { return deps_.holders->is_in_zone(holder, zone); };
  co_return ours ? peers_for_ours(std::move(others), std::move(peers), is_near) : peers_for_stock(std::move(others), std::move(peers), deps_.policy);
}

net::Task<> Handlers::announce(http::Exchange& exchange, bool infohash_in_path) {
  KR_CO_TRY(const auto body, co_await exchange.read_all(kAnnounceBytesMax));
  KR_CO_TRY(auto parsed, parse_announce(body));
  if (infohash_in_path) {
    const auto infohash = InfoHash::parse(exchange.param(0));
    if (!infohash) co_return fail(Code::kInvalidArgument, "parse infohash: {}", infohash.error().detail);
    parsed.infohash = *infohash;
  }
  if (!parsed.infohash) co_return fail(Code::kInvalidArgument, "announce: \"info_hash\" is missing");
  if (deps_.forward) {
    KR_CO_TRY(const bool forwarded, co_await deps_.forward(exchange, parsed.digest, body));
    if (forwarded) co_return Result<>{};
  }
  const bool ours = !exchange.request().headers.first(kOursHeader).empty();
  const bool complete = parsed.peer.complete;
  KR_CO_TRY(auto capability, co_await grant(exchange.request(), parsed));
  std::vector<std::string> growing_at;
  const auto permit = parsed.is_growing && parsed.ns ? content::Permit::for_request(exchange.request(), *parsed.ns) : std::unexpected(Error());
  if (permit) {
    KR_CO_TRY(auto described, co_await deps_.metainfo->describe(*permit, parsed.digest, {.known = HashQuery::kNone}));
    growing_at = std::move(described.nodes);
  }
  KR_CO_TRY(auto chosen, co_await handout(*parsed.infohash, parsed.digest, std::move(parsed.peer), ours, std::move(growing_at)));
  auto json = announce_json(complete || chosen.empty() ? nullptr : &chosen, deps_.announce_interval, nullptr, capability);
  co_return co_await api::reply_text(exchange, std::move(json));
}

net::Task<> Handlers::announce_digest(http::Exchange& exchange) {
  KR_CO_TRY(const auto body, co_await exchange.read_all(kAnnounceBytesMax));
  KR_CO_TRY(auto parsed, parse_digest_announce(body));
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), parsed.ns));
  if (deps_.forward) {
    KR_CO_TRY(const bool forwarded, co_await deps_.forward(exchange, parsed.digest, body));
    if (forwarded) co_return Result<>{};
  }
  KR_CO_TRY(const auto found, co_await deps_.metainfo->metainfo(permit, parsed.digest));
  const auto& metainfo = *found;
  const bool complete = parsed.peer.complete;
  KR_CO_TRY(auto capability, co_await grant(exchange.request(), {parsed.digest, metainfo.infohash, parsed.peer, parsed.ns, parsed.wants_capability}));
  KR_CO_TRY(auto chosen, co_await handout(metainfo.infohash, parsed.digest, std::move(parsed.peer), true, {}));
  auto json = announce_json(complete || chosen.empty() ? nullptr : &chosen, deps_.announce_interval, &metainfo.json, capability);
  http::Headers headers{{"Content-Type", "application/json"}};
  co_return co_await exchange.reply(200, std::move(headers), std::move(json));
}

net::Task<> Handlers::describe(http::Exchange& exchange, content::Permit permit, Digest digest, std::string known) {
  HashQuery query{.waits = exchange.request().query("wait") == "true"};
  const auto [end, ec] = std::from_chars(known.data(), known.data() + known.size(), query.known);
  if (ec != std::errc() || end != known.data() + known.size()) co_return fail(Code::kInvalidArgument, "hashes must be a number of pieces");
  const auto described = co_await deps_.metainfo->describe(permit, digest, query);
  if (described && described->info.growth && exchange.request().query("stream") == "true")
    co_return co_await blobs::stream_hashes(exchange, described->info, std::bind_front(&Handlers::poll, this, permit, digest));
  if (described) co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, described->info.json());
  // The backend has failed, so the downloader need not try other nodes.
  const bool is_final = query.waits && described.error().code == Code::kDeadlineExceeded;
  if (!is_final) co_return std::unexpected(described.error());
  co_return co_await api::reply_text(exchange, described.error().detail, 409);
}

net::Task<TorrentInfo> Handlers::poll(content::Permit permit, Digest digest, HashQuery query) {
  KR_CO_TRY(auto described, co_await deps_.metainfo->describe(std::move(permit), digest, query));
  co_return std::move(described.info);
}

net::Task<> Handlers::metainfo(http::Exchange& exchange) {
  KR_CO_TRY(const auto ns, Namespace::parse(exchange.param(0)));
  const auto digest = Digest::parse(exchange.param(1));
  if (!digest) co_return fail(Code::kInvalidArgument, "parse digest: {}", digest.error().detail);
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), ns));
  if (const auto known = exchange.request().query("hashes")) co_return co_await describe(exchange, permit, *digest, *known);
  const auto found = co_await deps_.metainfo->metainfo(permit, *digest);
  if (found) {
    http::Headers headers{{"Content-Type", "application/json"}};
    co_return co_await exchange.reply(200, std::move(headers), (*found)->json);
  }
  if (found.error().code == Code::kDenied) co_return std::unexpected(found.error());
  // Stock's tracker passes the origin's status on, with the origin's body (empty for 202 and 404) behind "origin: ".
  auto answer = http::plain_error(exchange.request(), found.error());
  if (answer.body.empty()) answer.headers.set("Content-Type", "text/plain; charset=utf-8");
  co_return co_await exchange.reply(answer.status, std::move(answer.headers), "origin: " + answer.body);
}

}  // namespace

void add_routes(http::Router& router, Deps deps) {
  add_batch_routes(router, deps);
  const api::Binder serve(router, std::make_shared<Handlers>(std::move(deps)));
  serve(api::kTracker.announce_v1, &Handlers::announce_v1);
  serve(api::kTracker.announce_digest, &Handlers::announce_digest);
  serve(api::kTracker.announce_v2, &Handlers::announce_v2);
  serve(api::kTracker.metainfo, &Handlers::metainfo);
}

}  // namespace kraken::tracker
