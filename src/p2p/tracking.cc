#include "src/p2p/tracking.h"

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/p2p/dialer.h"
#include "src/p2p/links.h"
#include "src/p2p/peer_search.h"
#include "src/p2p/planner.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {
namespace {

constexpr Duration kRenewAfter = kCapabilityLasts / 2;
constexpr Duration kOutageMax = std::chrono::seconds(20);
constexpr Backoff kFollowBackoff{std::chrono::milliseconds(200), std::chrono::seconds(1)};

}  // namespace

net::Task<void> Tracking::follow_store(SessionPtr session) {
  const Bitfield& have = session->swarm.have();
  while (!session->swarm.is_verified()) {
    const auto pieces = co_await session->torrent->wait_for_pieces(have.count());
    if (!pieces) sessions().fail_session(session, pieces.error());
    if (session->failed) break;
    while (have.count() < pieces->value_or(have.size())) session->swarm.add_local(now(), have.count());
    if (!*pieces) session->swarm.verified(now());
    sessions().settle(session);
  }
  co_return Result<>{};
}

net::Task<void> Tracking::follow_tracker(SessionPtr session) {
  TorrentInfo& info = session->info;
  MonotonicTime heard = now();
  std::uint32_t failures = 0;
  const auto take = [&](TorrentInfo update) -> Result<> {
    if (session->failed) return std::unexpected(*session->failed);
    if (!update.is_hashed()) return fail(Code::kUnavailable, "no node has the blob's piece hashes");
    KR_CHECK(apply(session, std::move(update)));
    heard = now();
    failures = 0;
    if (session->swarm.needed().count() == 0) session->moved_at.store(heard, std::memory_order_relaxed);
    return {};
  };
  while (info.growth) {
    const Result<> applied = co_await announcer_->follow(session->ns, info.metainfo.digest, info.hashes_end(), take);
    if (session->failed) co_return Result<>{};
    if (applied) continue;
    if (applied.error().code == Code::kPending) heard = now();
    const Code code = applied.error().code;
    if (code == Code::kPending || (code == Code::kUnavailable && now() - heard < kOutageMax)) {
      KR_CO_CHECK(co_await net::sleep_for(kFollowBackoff.delay(++failures)));
    } else if (info.hashes_end() == info.metainfo.piece_count()) {
      info.growth.reset();  // the last hash has proved the others
    } else {
      log::warn("p2p.source_failed", "digest={} error={}", info.metainfo.digest.str(), applied.error().to_string());
      co_return co_await sessions().discard(
          session, {code == Code::kDigestMismatch ? code : Code::kUnavailable, applied.error().detail});
    }
  }
  // Under the final infohash, which later hosts and earlier releases use.
  co_return co_await announce(session, session->swarm.is_verified());
}

Result<> Tracking::apply(const SessionPtr& session, TorrentInfo update) {
  const auto before = session->info.growth;
  const TorrentInfo& info = session->info;
  KR_CHECK(session->info.extend(std::move(update)));
  if (info.swarm() != session->name) sessions().rename(session, info.swarm());
  if (info.growth != before) session->infohash = info.infohash();
  if (info.growth && info.growth != before) {
    for (const auto& [id, link] : std::map(session->links))
      if (link->peer.origin) links().close(link);
    session->swarm.source_changed();
  }
  planner().plan(session);
  session->changed.notify();
  return {};
}

net::Task<void> Tracking::announce(SessionPtr session, bool complete) {
  if (complete && session->info.growth) co_return Result<>{};  // follow_tracker does it once the blob is stored
  const PeerInfo self{options_.peer_id, options_.host, options_.port, options_.origin, complete};
  Claim claim{.repository = session->ns,
              .wants_capability = !complete && now() >= session->renew_at,
              .is_growing = session->info.growth.has_value()};
  auto reply = co_await announcer_->announce(session->infohash, session->metainfo().digest, self, std::move(claim));
  if (complete || session->failed) co_return Result<>{};
  const bool has_moved = self.peer_id != options_.peer_id || self.ip != options_.host;  // it would be for another peer
  if (reply && !reply->capability.empty() && !has_moved) {
    session->capability = reply->capability;
    session->renew_at = now() + kRenewAfter;
    auto keep = [torrent = session->torrent, text = std::move(reply->capability)] {
      return torrent->keep_capability(text);
    };
    scope_.spawn("p2p.keep_capability", pool_.run(std::move(keep)));
  }
  session->announce_error = reply ? "" : reply.error().detail;
  if (!std::exchange(session->has_announced, true)) session->changed.notify();
  if (reply) {
    if (session->trusts_only_nodes()) std::erase_if(reply->peers, [](const PeerInfo& peer) { return !peer.origin; });
    const bool adds_contacts = reply->is_for_image && !session->trusts_only_nodes();
    session->swarm.handout(
        now(), reply->peers, reply->interval,
        adds_contacts ? dialer().contacts().recent_agents(now(), session->ns) : std::vector<PeerInfo>());
  } else if (reply.error().code == Code::kDenied && !session->capability.empty() && !session->swarm.has_all()) {
    sessions().fail_session(session, reply.error());  // the permission was withdrawn
    co_return Result<>{};
  } else {
    log::debug("p2p.announce_failed", "digest={} error={}", session->metainfo().digest.str(),
               reply.error().to_string());
    session->swarm.announce_failed(now());
    if (reply.error().code == Code::kUnavailable) search().turn_to(session, dialer().contacts().agents());
  }
  sessions().settle(session);
  co_return Result<>{};
}

}  // namespace kraken::p2p
