// Growing blobs. The source learns of new pieces from its store, and a downloader asks a tracker for their hashes.

#include "src/base/log.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {
namespace {

constexpr Duration kOutageMax = std::chrono::seconds(20);
constexpr Duration kPollAgainAfter = std::chrono::milliseconds(200);

}  // namespace

net::Task<void> Scheduler::Impl::follow_store(SessionPtr session) {
  const Bitfield& have = session->swarm.have();
  while (!session->swarm.is_verified()) {
    const auto pieces = co_await session->torrent->wait_for_pieces(have.count());
    if (!pieces) fail_session(session, pieces.error());
    if (session->failed) break;
    while (have.count() < pieces->value_or(have.size())) session->swarm.add_local(now(), have.count());
    if (!*pieces) session->swarm.verified(now());
    settle(session);
  }
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::follow_tracker(SessionPtr session) {
  TorrentInfo& info = session->info;
  for (MonotonicTime heard = now(); info.growth;) {
    if (heard + kPollAgainAfter > now() && session->swarm.needed().count() == 0)
      session->moved_at.store(heard, std::memory_order_relaxed);
    auto update =
        co_await announcer->describe(session->ns, info.metainfo.digest, {.known = info.hashes_end(), .waits = true});
    if (session->failed) co_return Result<>{};
    if (update && !update->is_hashed()) update = fail(Code::kUnavailable, "no node has the blob's piece hashes");
    const Result<> applied = update ? apply(session, *std::move(update)) : std::unexpected(update.error());
    if (applied || applied.error().code == Code::kPending) heard = now();
    if (applied) continue;
    const Code code = applied.error().code;
    if (code == Code::kPending || (code == Code::kUnavailable && now() - heard < kOutageMax)) {
      KR_CO_CHECK(co_await net::sleep_for(kPollAgainAfter));
    } else if (info.hashes_end() == info.metainfo.piece_count()) {
      info.growth.reset();  // the last hash has proved the others
    } else {
      log::warn("p2p.source_failed", "digest={} error={}", info.metainfo.digest.str(), applied.error().to_string());
      co_return co_await discard(session,
                                 {code == Code::kDigestMismatch ? code : Code::kUnavailable, applied.error().detail});
    }
  }
  // Under the final infohash, which later hosts and earlier releases use.
  co_return co_await announce(session, session->swarm.is_verified());
}

Result<> Scheduler::Impl::apply(const SessionPtr& session, TorrentInfo update) {
  const auto before = session->info.growth;
  const TorrentInfo& info = session->info;
  KR_CHECK(session->info.extend(std::move(update)));
  if (info.swarm() != session->name && !sessions.contains(info.swarm()) && !opening.contains(info.swarm())) {
    forget(session);
    session->name = info.swarm();
    session->renew_at = {};
    sessions[session->name] = session;
    counters.torrents.set(static_cast<double>(sessions.size()));
  }
  if (info.growth != before) session->infohash = info.infohash();
  if (info.growth && info.growth != before) {
    for (const auto& [id, link] : std::map(session->links))
      if (link->peer.origin) close(link);
    session->swarm.source_changed();
  }
  plan(session);
  session->changed.notify();
  return {};
}

}  // namespace kraken::p2p
