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

net::Task<SessionPtr> Scheduler::Impl::session_for(Request request) {
  const Digest name = request.name;
  for (;;) {
    if (stopped) co_return fail(Code::kCancelled, "stopping");
    if (const auto found = sessions.find(name); found != sessions.end()) {
      const SessionPtr session = found->second;
      if (session->torrent->is_source()) co_return session;
      if (session->torrent->checks()->damaged()) {
        // Opened anew, the store keeps what of the file is right; only the rest is fetched.
        fail_session(session, Error{Code::kCorrupt, fmt::format("blob {} is corrupt on disk", name.str())});
      } else if (request.info && request.info->is_hashed() && !session->is_hashed && !session->swarm.is_verified() && session->metainfo() != request.info->metainfo) {
        fail_session(session, Error{Code::kDigestMismatch, fmt::format("a node describes {} differently", name.str())});
      } else if (request.download && !session->downloading && !session->swarm.is_verified()) {
        fail_session(session, Error{Code::kCancelled, "reopened for a download"});
      } else {
        co_return session;
      }
    }
    const auto other = opening.find(name);
    if (other == opening.end()) break;
    // Somebody opens it already. An inbound peer that found nothing says nothing about a download: look again.
    const auto under_way = other->second;
    KR_CO_CHECK(co_await under_way->done.wait(under_way->done.version(), 15min));
    if (under_way->error && (under_way->download || !request.download)) co_return std::unexpected(*under_way->error);
  }
  const auto mine = opening[name] = std::make_shared<Opening>();
  mine->download = request.info.has_value();
  auto torrent = co_await open_torrent(request);
  // The wire has 31 bits for a piece's length.
  if (torrent && (*torrent)->metainfo().piece_length > INT32_MAX)
    torrent = fail(Code::kUnsupported, "pieces of {} bytes are too long for the peer protocol", (*torrent)->metainfo().piece_length);
  if (stopped) torrent = fail(Code::kCancelled, "stopping");
  opening.erase(name);
  if (!torrent && torrent.error().code != Code::kCancelled) mine->error = torrent.error();
  const auto session = torrent ? Result<SessionPtr>(start_session(*std::move(torrent), std::move(request))) : std::unexpected(torrent.error());
  mine->done.notify();
  co_return session;
}

net::Task<std::shared_ptr<Torrent>> Scheduler::Impl::open_torrent(const Request& request) {
  if (request.medium == Medium::kAny) {
    auto found = co_await store.find(request.name, request.ns);
    if (!request.info || (!found && found.error().code != Code::kNotFound)) co_return found;
    if (found) {
      const MetaInfo& stored = (*found)->metainfo();
      const MetaInfo& current = request.info->metainfo;
      const bool has_same_pieces = stored.length == current.length && stored.piece_length == current.piece_length;
      if ((*found)->finished() || (request.info->growth ? has_same_pieces : stored == current)) co_return found;
      KR_CO_CHECK(co_await pool.run([torrent = *found] { return torrent->discard(); }));
    }
  }
  KR_CO_CHECK(request.info->metainfo.check());
  co_return co_await store.create(*request.info, request.medium);
}

SessionPtr Scheduler::Impl::start_session(std::shared_ptr<Torrent> torrent, Request request) {
  const bool finished = torrent->finished();
  const bool downloads = request.download && !finished && !torrent->is_source();
  const bool is_hashed = downloads && request.info && request.info->is_hashed();
  const Bitfield none(torrent->metainfo().piece_count());
  swarm::Swarm made(options.swarm, options.peer_id, is_hashed ? none : torrent->have(), finished, downloads, random_seed());
  if (const auto found = suspects.find(request.name); found != suspects.end() && !is_hashed)
    for (const PeerId& peer : found->second) made.ban(peer);
  const auto session = sessions[request.name] = std::make_shared<Session>(torrent, std::move(made));
  counters.torrents.set(static_cast<double>(sessions.size()));
  session->ns = std::move(request.ns);
  session->name = session->first_name = request.name;
  session->downloading = downloads;
  session->is_hashed = is_hashed;
  if (is_hashed) session->info = *std::move(request.info);
  session->infohash = session->info.growth ? session->info.infohash() : torrent->infohash();
  session->began_growing = session->info.growth || torrent->is_source();
  session->unchecked = is_hashed ? torrent->have() : none;
  session->has_unproven_pieces = session->swarm.have().count() > 0;
  if (!finished) session->capability = torrent->capability();
  session->used_at = session->read_at = session->progress_at = now();
  set_limits(*session);
  advance_prefix(*session);
  if (torrent->is_source()) {
    session->swarm.start_as_source(now());
    scope.spawn("p2p.source", follow_store(session));
  } else if (downloads) {
    session->writer = std::make_shared<net::Strand>(pool);
    session->swarm.start(now());
    plan(session);
    if (!session->is_window()) scope.spawn("p2p.verify", is_hashed ? check_loop(session) : hash_loop(session));
    if (session->info.growth) scope.spawn("p2p.follow", follow_tracker(session));
  } else {
    session->swarm.want(now(), none);
  }
  busy.notify();
  return session;
}

net::Task<void> Scheduler::Impl::discard(SessionPtr session, Error error) {
  // Its name stays taken meanwhile, or a new download would lose its file.
  const auto blocker = std::make_shared<Opening>();
  const Digest name = session->name;
  opening[name] = blocker;
  session->is_discarded = true;
  fail_session(session, std::move(error));
  const auto removed = co_await run_patiently(pool, [torrent = session->torrent] { return torrent->discard(); });
  opening.erase(name);
  blocker->done.notify();
  co_return removed;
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
      } else if (const auto* dropped = std::get_if<swarm::SendDropped>(&action)) {
        giver.cancelled(dropped->connection, dropped->piece);
        send(dropped->connection, PieceError{dropped->piece, "piece not available"});
      } else if (const auto* complete = std::get_if<swarm::SendComplete>(&action)) {
        send(complete->connection, Complete{});
      } else if (const auto* closing = std::get_if<swarm::Close>(&action)) {
        const LinkPtr link = link_of(closing->connection);
        if (!link) continue;
        log::debug("p2p.closed", "peer={} infohash={} reason={}", link->peer.peer_id.hex(), session->infohash.hex(),
                   swarm::name_of(closing->reason));
        const bool is_healthy = closing->reason != swarm::CloseReason::kBadPiece && closing->reason != swarm::CloseReason::kSilent;
        is_healthy ? release(link, closing->in_transit) : close(link);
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
  const auto found = sessions.find(session->name);
  if (found != sessions.end() && found->second == session) sessions.erase(found);
  counters.torrents.set(static_cast<double>(sessions.size()));
}

net::Task<void> Scheduler::Impl::announce(SessionPtr session, bool complete) {
  if (complete && session->info.growth) co_return Result<>{};  // follow_tracker does it once the blob is stored
  const PeerInfo self{options.peer_id, options.host, options.port, options.origin, complete};
  Claim claim{.repository = session->ns, .wants_capability = !complete && now() >= session->renew_at, .is_growing = session->info.growth.has_value()};
  auto reply = co_await announcer->announce(session->infohash, session->metainfo().digest, self, std::move(claim));
  if (complete || session->failed) co_return Result<>{};
  const bool has_moved = self.peer_id != options.peer_id || self.ip != options.host;  // it would be for another peer
  if (reply && !reply->capability.empty() && !has_moved) {
    session->capability = reply->capability;
    session->renew_at = now() + kRenewAfter;
    auto keep = [torrent = session->torrent, text = std::move(reply->capability)] { return torrent->keep_capability(text); };
    scope.spawn("p2p.keep_capability", pool.run(std::move(keep)));
  }
  session->announce_error = reply ? "" : reply.error().detail;
  if (!std::exchange(session->has_announced, true)) session->changed.notify();
  if (reply) {
    if (session->trusts_only_nodes()) std::erase_if(reply->peers, [](const PeerInfo& peer) { return !peer.origin; });
    const bool adds_contacts = reply->is_for_image && !session->trusts_only_nodes();
    session->swarm.handout(now(), reply->peers, reply->interval, adds_contacts ? contacts.recent_agents(now(), session->ns) : std::vector<PeerInfo>());
  } else if (reply.error().code == Code::kDenied && !session->capability.empty() && !session->swarm.has_all()) {
    fail_session(session, reply.error());  // the permission was withdrawn
    co_return Result<>{};
  } else {
    log::debug("p2p.announce_failed", "digest={} error={}", session->metainfo().digest.str(), reply.error().to_string());
    session->swarm.announce_failed(now());
    if (reply.error().code == Code::kUnavailable) turn_to(session, contacts.agents());
  }
  settle(session);
  co_return Result<>{};
}

}  // namespace kraken::p2p
