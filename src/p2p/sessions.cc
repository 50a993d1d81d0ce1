#include <algorithm>
#include <vector>

#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr Duration kBurst = 200ms;                  // of a limit that was not used may be made up for: pieces come in waves
constexpr Duration kRenewAfter = kCapabilityLasts / 2;
constexpr std::size_t kQueuedFramesMax = 10000;     // as stock; a peer that reads nothing is closed

}  // namespace

net::Task<SessionPtr> Scheduler::Impl::session_for(std::string ns, Digest digest, bool download, std::optional<MetaInfo> known) {
  for (;;) {
    if (stopped) co_return fail(Code::kCancelled, "stopping");
    if (const auto found = sessions.find(digest); found != sessions.end()) {
      const SessionPtr session = found->second;
      if (session->torrent->checks().damaged()) {
        // Opened anew, the store keeps what of the file is right; only the rest is fetched.
        fail_session(session, Error{Code::kCorrupt, fmt::format("blob {} is corrupt on disk", digest.str())});
        continue;
      }
      if (download && !session->downloading && !session->swarm.is_verified()) {
        session->downloading = true;
        session->ns = ns;
        session->progress_at = now();
        session->swarm.start(now());
        settle(session);
        busy.notify();
      }
      co_return session;
    }
    if (const auto other = opening.find(digest); other != opening.end()) {
      // Somebody opens it already. An inbound peer that found nothing says nothing about a download: look again.
      const auto under_way = other->second;
      const auto seen = under_way->done.version();
      if (!under_way->result) {
        auto waited = co_await under_way->done.wait(seen, 15min);
        if (!waited) co_return std::unexpected(waited.error());
      }
      if (under_way->result && !*under_way->result && (under_way->download || !download))
        co_return std::unexpected(under_way->result->error());
      continue;
    }
    const auto mine = std::make_shared<Opening>();
    mine->download = download;
    opening[digest] = mine;
    auto opened = co_await open_session(ns, digest, download, known);
    opening.erase(digest);
    if (opened) {
      sessions[digest] = *opened;
      counters.torrents.set(static_cast<double>(sessions.size()));
      if (!(*opened)->swarm.is_verified()) scope.spawn("p2p.hash", hash_loop(*opened));
      busy.notify();
    }
    mine->result = opened;
    mine->done.notify();
    if (!opened) co_return std::unexpected(opened.error());
  }
}

net::Task<SessionPtr> Scheduler::Impl::open_session(std::string ns, Digest digest, bool download, std::optional<MetaInfo> known) {
  auto torrent = co_await store.find(digest, ns);
  if (!torrent) {
    if (!download || torrent.error().code != Code::kNotFound) co_return std::unexpected(torrent.error());
    if (announcer == nullptr) co_return fail(Code::kUnsupported, "this host only seeds blobs and cannot download them");
    if (!known) {
      KR_CO_TRY(known, co_await announcer->metainfo(ns, digest));
    }
    MetaInfo& metainfo = *known;
    if (metainfo.digest != digest)
      co_return fail(Code::kProtocol, "requested metainfo for {}, but the tracker returned metainfo for {}", digest.str(), metainfo.digest.str());
    KR_CO_CHECK(metainfo.check());
    torrent = co_await store.create(std::move(metainfo));
    if (!torrent) co_return std::unexpected(torrent.error());
  }
  // The wire has 31 bits for a piece's length.
  if ((*torrent)->metainfo().piece_length > INT32_MAX)
    co_return fail(Code::kUnsupported, "pieces of {} bytes are too long for the peer protocol", (*torrent)->metainfo().piece_length);
  co_return make_session(*std::move(torrent), std::move(ns));
}

SessionPtr Scheduler::Impl::make_session(std::shared_ptr<Torrent> torrent, std::string ns) {
  const bool finished = torrent->finished();
  swarm::Swarm made(options.swarm, options.peer_id, torrent->have(), finished, announcer != nullptr, random_seed());
  if (const auto found = suspects.find(torrent->metainfo().digest); found != suspects.end())
    for (const PeerId& peer : found->second) made.ban(peer);
  auto session = std::make_shared<Session>(std::move(torrent), std::move(made));
  session->ns = std::move(ns);
  if (!finished) session->capability = session->torrent->capability();
  if (!finished) session->writer = std::make_shared<net::Strand>(pool);
  session->used_at = session->progress_at = now();
  session->held_back = std::max(session->metainfo().piece_count(), 1U) - 1;
  set_limits(*session);
  advance_prefix(*session);
  return session;
}

void Scheduler::Impl::set_limits(Session& session) const {
  session.egress = TokenBucket(options.torrent_egress_bytes_per_second);
  session.ingress = TokenBucket(options.torrent_ingress_bytes_per_second);
}

Duration Scheduler::Impl::delay(TokenBucket& bucket, std::uint64_t bytes) const {
  return std::max(bucket.take(now() - kBurst, bytes) - kBurst, Duration::zero());
}

net::Task<void> Scheduler::Impl::pause(Duration delay) {
  if (delay > Duration::zero()) co_return co_await net::sleep_for(delay);
  co_return Result<>{};
}

void Scheduler::Impl::advance_prefix(Session& session) {
  session.prefix = session.swarm.have().first_missing(session.prefix);
  session.prefix_bytes = std::min(session.metainfo().length, session.metainfo().piece_offset(session.prefix));
}

std::uint64_t Scheduler::Impl::readable(Session& session, std::uint64_t offset) {
  const MetaInfo& metainfo = session.metainfo();
  if (offset >= metainfo.length) return 0;
  if (session.swarm.is_verified()) return metainfo.length - offset;
  // One piece is held back until the whole was verified, so that nobody ever has all the bytes of a wrong blob. It is the last, until somebody
  // reads there first, as for a table of contents: then one that has not come yet takes its place.
  const Bitfield& have = session.swarm.have();
  const auto first = static_cast<std::uint32_t>(offset / metainfo.piece_length);
  for (std::uint32_t other = have.size(); first == session.held_back && other-- > session.prefix;)
    if (!have.test(other)) session.held_back = other;
  const std::uint32_t limit = first <= session.held_back ? session.held_back : have.size();
  std::uint32_t piece = std::max(first, session.prefix);
  while (piece < limit && have.test(piece)) ++piece;
  const std::uint64_t end = std::min(metainfo.piece_offset(std::min(piece, limit)), metainfo.length);
  return end > offset ? end - offset : 0;
}

void Scheduler::Impl::settle(const SessionPtr& session) {
  for (auto actions = session->swarm.take(); !actions.empty(); actions = session->swarm.take()) {
    for (const swarm::Action& action : actions) {
      const auto link_of = [&](swarm::ConnectionId id) -> LinkPtr {
        const auto found = session->links.find(id);
        return found == session->links.end() ? nullptr : found->second;
      };
      const auto send = [&](swarm::ConnectionId id, const Message& message) {
        if (const LinkPtr link = link_of(id)) queue(*link, message);
      };
      if (const auto* dial = std::get_if<swarm::Dial>(&action)) {
        scope.spawn("p2p.dial", outbound(session, dial->peer));
      } else if (const auto* request = std::get_if<swarm::SendRequest>(&action)) {
        const auto bytes = static_cast<std::uint32_t>(session->metainfo().piece_bytes(request->piece));
        send(request->connection, PieceRequest{request->piece, 0, bytes});
      } else if (const auto* cancel = std::get_if<swarm::SendCancel>(&action)) {
        send(cancel->connection, CancelPiece{cancel->piece});
      } else if (const auto* have = std::get_if<swarm::SendHave>(&action)) {
        // A peer that has the piece needs the news only to rank this host's next request.
        const bool can_wait = !session->swarm.peer_lacks(have->connection, have->piece);
        if (const LinkPtr link = link_of(have->connection)) queue(*link, AnnouncePiece{have->piece}, can_wait);
      } else if (const auto* complete = std::get_if<swarm::SendComplete>(&action)) {
        send(complete->connection, Complete{});
      } else if (const auto* closing = std::get_if<swarm::Close>(&action)) {
        const LinkPtr link = link_of(closing->connection);
        if (!link) continue;
        log::debug("p2p.closed", "peer={} infohash={} reason={}", link->peer.peer_id.hex(), session->torrent->infohash().hex(),
                   swarm::name_of(closing->reason));
        close(link);
      } else if (const auto* announcement = std::get_if<swarm::Announce>(&action)) {
        if (announcer != nullptr) scope.spawn("p2p.announce", announce(session, announcement->complete));
      } else if (const auto* fetch = std::get_if<swarm::FetchPiece>(&action)) {
        scope.spawn("p2p.fallback", fall_back(session, fetch->piece));
      }
    }
  }
  std::vector<LinkPtr> stuck;
  for (const auto& [id, link] : session->links)
    if (link->out.size() > kQueuedFramesMax) stuck.push_back(link);
  for (const LinkPtr& link : stuck) close(link);
}

void Scheduler::Impl::fail_session(const SessionPtr& session, Error error) {
  if (session->downloading && !session->swarm.is_verified()) counters.downloads_failed.add();
  if (!session->failed) session->failed = std::move(error);
  std::vector<LinkPtr> all;
  for (const auto& [id, link] : session->links) all.push_back(link);
  for (const LinkPtr& link : all) close(link);
  forget(session);
  session->changed.notify();
}

void Scheduler::Impl::forget(const SessionPtr& session) {
  const auto found = sessions.find(session->metainfo().digest);
  if (found != sessions.end() && found->second == session) sessions.erase(found);
  counters.torrents.set(static_cast<double>(sessions.size()));
}

net::Task<void> Scheduler::Impl::announce(SessionPtr session, bool complete) {
  const PeerInfo self{options.peer_id, options.host, options.port, options.origin, complete};
  Claim claim{.repository = session->ns, .wants_capability = !complete && now() >= session->renew_at};
  auto reply = co_await announcer->announce(session->torrent->infohash(), session->metainfo().digest, self, std::move(claim));
  if (complete || session->failed) co_return Result<>{};
  const bool has_moved = self.peer_id != options.peer_id || self.ip != options.host;  // it would be for another peer
  if (reply && !reply->capability.empty() && !has_moved) {
    session->capability = reply->capability;
    session->renew_at = now() + kRenewAfter;
    auto keep = [torrent = session->torrent, text = std::move(reply->capability)] { return torrent->keep_capability(text); };
    scope.spawn("p2p.keep_capability", pool.run(std::move(keep)));
  }
  session->announce_error = reply ? "" : reply.error().detail;
  if (reply) {
    session->swarm.handout(now(), reply->peers, reply->interval);
  } else {
    log::debug("p2p.announce_failed", "digest={} error={}", session->metainfo().digest.str(), reply.error().to_string());
    session->swarm.announce_failed(now());
  }
  settle(session);
  co_return Result<>{};
}

}  // namespace kraken::p2p
