#include "src/p2p/tracking.h"

#include "src/base/backoff.h"
#include "src/base/log.h"

namespace kraken::p2p {
namespace {

constexpr Duration kRenewAfter = kCapabilityLasts / 2;
constexpr Duration kOutageMax = std::chrono::seconds(20);
constexpr Backoff kFollowBackoff{std::chrono::milliseconds(200), std::chrono::seconds(1)};

}  // namespace

net::Task<void> Tracking::follow_store(SessionPtr session) {
  const Bitfield& have = session->swarm().have();
  while (!session->swarm().is_verified()) {
    const auto pieces = co_await session->torrent()->wait_for_pieces(have.count());
    if (!pieces) session->fail(pieces.error());
    if (session->failure()) break;
    while (have.count() < pieces->value_or(have.size())) session->steer().add_local(now(), have.count());
    if (!*pieces) session->verified();
  }
  co_return Result<>{};
}

net::Task<void> Tracking::follow_tracker(SessionPtr session) {
  const TorrentInfo& info = session->info();
  MonotonicTime heard = now();
  std::uint32_t failures = 0;
  const auto take = [&](TorrentInfo update) -> Result<> {
    if (session->failure()) return std::unexpected(*session->failure());
    if (!update.is_hashed()) return fail(Code::kUnavailable, "no node has the blob's piece hashes");
    KR_CHECK(apply(session, std::move(update)));
    heard = now();
    failures = 0;
    if (session->swarm().needed().count() == 0) session->note_movement();
    return {};
  };
  while (info.growth) {
    const Result<> applied = co_await announcer_->follow(session->ns(), info.metainfo.digest, info.hashes_end(), take);
    if (session->failure()) co_return Result<>{};
    if (applied) continue;
    if (applied.error().code == Code::kPending) heard = now();
    const Code code = applied.error().code;
    if (code == Code::kPending || (code == Code::kUnavailable && now() - heard < kOutageMax)) {
      KR_CO_CHECK(co_await net::sleep_for(kFollowBackoff.delay(++failures)));
    } else if (info.hashes_end() == info.metainfo.piece_count()) {
      session->stop_growing();
    } else {
      log::warn("p2p.source_failed", "digest={} error={}", info.metainfo.digest, applied.error().to_string());
      co_return co_await sessions_.discard(
          session, {code == Code::kDigestMismatch ? code : Code::kUnavailable, applied.error().detail});
    }
  }
  // Under the final infohash, which later hosts and Uber Kraken's peers use.
  co_return co_await announce(session, session->swarm().is_verified());
}

Result<> Tracking::apply(const SessionPtr& session, TorrentInfo update) {
  KR_TRY(const bool has_new_source, session->extend(std::move(update)));
  if (const Digest& name = session->info().swarm(); name != session->name()) sessions_.rename(session, name);
  if (has_new_source) {
    links_.close_if(*session, [](const Link& link) { return link.terms.peer.origin; });
    session->steer().source_changed();
  }
  planner_.plan(session);
  return {};
}

net::Task<void> Tracking::announce(SessionPtr session, bool complete) {
  if (complete && session->info().growth) co_return Result<>{};  // follow_tracker does it once the blob is stored
  const PeerInfo self{context_.options.peer_id, context_.options.host, context_.options.port, context_.options.origin,
                      complete};
  Claim claim{.repository = session->ns(),
              .wants_capability = !complete && now() >= session->announces.renew_at,
              .is_growing = session->info().growth.has_value()};
  auto reply = co_await announcer_->announce(session->infohash(), session->metainfo().digest, self, std::move(claim));
  if (complete || session->failure()) co_return Result<>{};
  const bool has_moved =
      self.peer_id != context_.options.peer_id || self.ip != context_.options.host;  // it would be for another peer
  if (reply && !reply->capability.empty() && !has_moved) {
    session->announces.capability = reply->capability;
    session->announces.renew_at = now() + kRenewAfter;
    auto keep = [torrent = session->torrent(), text = std::move(reply->capability)] {
      return torrent->keep_capability(text);
    };
    context_.scope.spawn("p2p.keep_capability", context_.pool.run(std::move(keep)));
  }
  session->announced(reply ? "" : reply.error().detail);
  if (reply) {
    if (session->trusts_only_nodes()) std::erase_if(reply->peers, [](const PeerInfo& peer) { return !peer.origin; });
    const bool adds_contacts = reply->is_for_image && !session->trusts_only_nodes();
    session->steer().handout(now(), reply->peers, reply->interval,
                             adds_contacts ? contacts_.recent_agents(now(), session->ns()) : std::vector<PeerInfo>());
  } else if (reply.error().code == Code::kDenied && !session->announces.capability.empty() &&
             !session->swarm().has_all()) {
    session->fail(reply.error());  // the permission was withdrawn
    co_return Result<>{};
  } else {
    log::debug("p2p.announce_failed", "digest={} error={}", session->metainfo().digest, reply.error().to_string());
    session->steer().announce_failed(now());
    if (reply.error().code == Code::kUnavailable) search_.turn_to(session, contacts_.agents());
  }
  co_return Result<>{};
}

}  // namespace kraken::p2p
