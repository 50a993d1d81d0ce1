#include "src/node/tracker/routes.h"

#include <algorithm>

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

  net::Task<> announce(http::Exchange& exchange, api::AnnounceSender sender, api::Announce message);
  net::Task<> announce_v2(http::Exchange& exchange, api::AnnounceTarget target, api::Announce message) {
    message.info_hash = target.infohash.value;
    return announce(exchange, target.sender, std::move(message));
  }
  net::Task<> announce_digest(http::Exchange& exchange, api::DigestAnnounce message);
  net::Task<> metainfo(http::Exchange& exchange, api::MetaInfoQuery query);

 private:
  net::Task<> describe(http::Exchange& exchange, content::Permit permit, api::MetaInfoQuery request);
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

net::Task<> Handlers::announce(http::Exchange& exchange, api::AnnounceSender sender, api::Announce message) {
  KR_CO_TRY(auto parsed, announce_of(std::move(message)));
  if (!parsed.infohash) co_return fail(Code::kInvalidArgument, "announce: \"info_hash\" is missing");
  const bool complete = parsed.peer.complete;
  KR_CO_TRY(auto capability, co_await grant(exchange.request(), parsed));
  std::vector<std::string> growing_at;
  const auto permit = parsed.is_growing && parsed.ns ? content::Permit::for_request(exchange.request(), *parsed.ns) : std::unexpected(Error());
  if (permit) {
    KR_CO_TRY(auto described, co_await deps_.metainfo->describe(*permit, parsed.digest, {.known = HashQuery::kNone}));
    growing_at = std::move(described.nodes);
  }
  KR_CO_TRY(auto chosen, co_await handout(*parsed.infohash, parsed.digest, std::move(parsed.peer), sender.is_ours, std::move(growing_at)));
  auto json = announce_json(complete || chosen.empty() ? nullptr : &chosen, deps_.announce_interval, nullptr, capability);
  co_return co_await api::reply_text(exchange, std::move(json));
}

net::Task<> Handlers::announce_digest(http::Exchange& exchange, api::DigestAnnounce message) {
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), message.ns));
  KR_CO_TRY(const auto found, co_await deps_.metainfo->metainfo(permit, message.digest));
  const auto& metainfo = *found;
  const PeerInfo& peer = message.peer.info;
  const bool complete = peer.complete;
  KR_CO_TRY(auto capability, co_await grant(exchange.request(), {message.digest, metainfo.infohash, peer, message.ns, message.capability}));
  KR_CO_TRY(auto chosen, co_await handout(metainfo.infohash, message.digest, peer, true, {}));
  auto json = announce_json(complete || chosen.empty() ? nullptr : &chosen, deps_.announce_interval, &metainfo.json, capability);
  http::Headers headers{{"Content-Type", "application/json"}};
  co_return co_await exchange.reply(200, std::move(headers), std::move(json));
}

net::Task<> Handlers::describe(http::Exchange& exchange, content::Permit permit, api::MetaInfoQuery request) {
  const Digest digest = request.digest.value;
  const HashQuery query{.known = request.hashes.value_or(0), .waits = request.wait};
  const auto described = co_await deps_.metainfo->describe(permit, digest, query);
  if (described && described->info.growth && request.stream)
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

net::Task<> Handlers::metainfo(http::Exchange& exchange, api::MetaInfoQuery query) {
  KR_CO_TRY(const auto ns, Namespace::parse(query.ns));
  KR_CO_TRY(const auto permit, content::Permit::for_request(exchange.request(), ns));
  if (query.hashes) co_return co_await describe(exchange, permit, std::move(query));
  const auto found = co_await deps_.metainfo->metainfo(permit, query.digest.value);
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
  serve(api::kTracker.announce_v1, &Handlers::announce);
  serve(api::kTracker.announce_digest, &Handlers::announce_digest);
  serve(api::kTracker.announce_v2, &Handlers::announce_v2);
  serve(api::kTracker.metainfo, &Handlers::metainfo);
}

}  // namespace kraken::tracker
