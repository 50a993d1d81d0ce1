#include "src/p2p/sessions.h"

#include <algorithm>
#include <vector>

#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/p2p/dialer.h"
#include "src/p2p/links.h"
#include "src/p2p/node_fetcher.h"
#include "src/p2p/planner.h"
#include "src/p2p/receive.h"
#include "src/p2p/tracking.h"
#include "src/p2p/uploader.h"
#include "src/p2p/verifier.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr Duration kGivingFor = 2s;                 // a peer that takes piece after piece asks again sooner
constexpr Duration kWindowLingerMax = 30s;
constexpr std::size_t kQueuedFramesMax = 10000;     // as stock; a peer that reads nothing is closed

/// Whether its clients would be served sooner through a window in memory. Hosts with windows share little, so a fleet that still
/// depends on this host's pieces keeps to its disks.
bool may_bypass_disk(const Session& session) {
  constexpr std::uint64_t kPieceBytesMax = 4 << 20;
  const auto waits = [&](const auto& reader) { return !reader.second.ranges && reader.second.position && *reader.second.position + 2 >= session.prefix; };
  return session.is_hashed && !session.is_window() && session.swarm.needed().count() > 4 && session.metainfo().piece_length <= kPieceBytesMax &&
         !session.readers.empty() && std::ranges::all_of(session.readers, waits) && session.swarm.has_enough_seeders();
}

}  // namespace

net::Task<SessionPtr> Sessions::session_for(Request request) {
  const Digest name = request.name;
  for (;;) {
    if (stopped_) co_return fail(Code::kCancelled, "stopping");
    if (const auto found = sessions_.find(name); found != sessions_.end()) {
      const SessionPtr session = found->second;
      if (session->torrent->is_source()) co_return session;
      if (session->torrent->checks()->damaged()) {
        // Opened anew, the store keeps what of the file is right; only the rest is fetched.
        fail_session(session, Error{Code::kCorrupt, fmt::format("blob {} is corrupt on disk", name.str())});
      } else if (request.info && request.info->is_hashed() && !session->is_hashed && !session->swarm.is_verified() && session->metainfo() != request.info->metainfo) {
        fail_session(session, Error{Code::kDigestMismatch, fmt::format("a node describes {} differently", name.str())});
      } else if (request.file || (request.download && !session->downloading && !session->swarm.is_verified())) {
        fail_session(session, Error{Code::kCancelled, "reopened for a download"});
      } else {
        co_return session;
      }
    }
    const auto other = opening_.find(name);
    if (!other) co_return co_await opening_.run(name, open(std::move(request)));
    KR_CO_CHECK(co_await other->wait());
    // That a peer found nothing says nothing about a download.
    if (!request.download && !other->result && other->result.error().code != Code::kCancelled) co_return other->result;
  }
}

net::Task<SessionPtr> Sessions::open(Request request) {
  KR_CO_TRY(auto torrent, co_await open_torrent(request));
  // The wire has 31 bits for a piece's length.
  if (torrent->metainfo().piece_length > INT32_MAX)
    co_return fail(Code::kUnsupported, "pieces of {} bytes are too long for the peer protocol", torrent->metainfo().piece_length);
  if (stopped_) co_return fail(Code::kCancelled, "stopping");
  co_return start_session(std::move(torrent), std::move(request));
}

net::Task<std::shared_ptr<Torrent>> Sessions::open_torrent(const Request& request) {
  if (request.file) co_return request.file;
  if (request.medium == Medium::kAny) {
    auto found = co_await store_.find(request.name, request.ns);
    if (!request.info || (!found && found.error().code != Code::kNotFound)) co_return found;
    if (found) {
      const MetaInfo& stored = (*found)->metainfo();
      const MetaInfo& current = request.info->metainfo;
      const bool has_same_pieces = stored.length == current.length && stored.piece_length == current.piece_length;
      if ((*found)->finished() || (request.info->growth ? has_same_pieces : stored == current)) co_return found;
      KR_CO_CHECK(co_await pool_.run([torrent = *found] { return torrent->discard(); }));
    }
  }
  KR_CO_CHECK(request.info->metainfo.check());
  co_return co_await store_.create(*request.info, request.medium);
}

SessionPtr Sessions::start_session(std::shared_ptr<Torrent> torrent, Request request) {
  const bool finished = torrent->finished();
  const bool downloads = request.download && !finished && !torrent->is_source();
  const bool is_hashed = downloads && request.info && request.info->is_hashed();
  const Bitfield none(torrent->metainfo().piece_count());
  swarm::Swarm made(options_.swarm, options_.peer_id, is_hashed ? none : torrent->have(), finished, downloads, random_seed());
  if (!is_hashed)
    for (const PeerId& peer : verifier().suspects_of(request.name)) made.ban(peer);
  const auto session = sessions_[request.name] = std::make_shared<Session>(torrent, std::move(made));
  counters_.torrents.set(static_cast<double>(sessions_.size()));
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
    scope_.spawn("p2p.source", tracking().follow_store(session));
  } else if (downloads) {
    session->writer = std::make_shared<net::Strand>(pool_);
    // A blob with a limit of its own does not fill the link.
    if (request.place && !session->ingress.limited() && layers_.emplace(*request.place, session).second) session->place = request.place;
    session->swarm.start(now());
    planner().plan(session);
    if (!session->is_window()) scope_.spawn("p2p.verify", is_hashed ? verifier().check_loop(session) : verifier().hash_loop(session));
    if (session->info.growth) scope_.spawn("p2p.follow", tracking().follow_tracker(session));
  } else {
    session->swarm.want(now(), none);
  }
  busy_.notify();
  return session;
}

net::Task<void> Sessions::discard(SessionPtr session, Error error) {
  session->is_discarded = true;
  fail_session(session, std::move(error));
  // Its name stays taken meanwhile, or a new download would lose its file.
  const auto remove = [torrent = session->torrent]() -> Result<SessionPtr> {
    KR_CHECK(torrent->discard());
    return nullptr;
  };
  KR_CO_CHECK(co_await opening_.run(session->name, run_patiently(pool_, remove)));
  co_return Result<>{};
}

void Sessions::set_limits(Session& session) const {
  session.egress = TokenBucket(options_.torrent_egress_bytes_per_second);
  session.ingress = TokenBucket(options_.torrent_ingress_bytes_per_second);
}

void Sessions::advance_prefix(Session& session) {
  session.prefix = session.swarm.have().first_missing(session.prefix);
  session.prefix_bytes = std::min(session.metainfo().length, session.metainfo().piece_offset(session.prefix));
}

void Sessions::pace_next_layer(Session& session) {
  if (!session.place) return;
  const LayerPlace place = *session.place;
  if (session.failed || session.swarm.is_verified()) layers_.erase(*std::exchange(session.place, std::nullopt));
  const auto next = layers_.upper_bound(place);
  if (next == layers_.end() || next->first.manifest != place.manifest) return;
  const SessionPtr later = next->second;
  const std::uint32_t ahead = session.queued_ahead + session.swarm.queued();
  if (std::exchange(later->queued_ahead, ahead) == ahead) return;
  // A growing blob must be passed on as it comes, and a lazy client waits for all layers alike.
  later->swarm.set_queued_ahead(now(), later->info.growth || later->is_lazy() ? 0 : ahead);
  settle(later);
}

void Sessions::settle(const SessionPtr& session) {
  for (auto actions = session->swarm.take(); !actions.empty(); actions = session->swarm.take()) {
    for (const swarm::Action& action : actions) {
      const auto link_of = [&](swarm::ConnectionId id) -> LinkPtr {
        const auto found = session->links.find(id);
        return found == session->links.end() ? nullptr : found->second;
      };
      const auto send = [&](swarm::ConnectionId id, const Message& message) {
        if (const LinkPtr link = link_of(id)) links().queue(*link, message);
      };
      if (const auto* dial = std::get_if<swarm::Dial>(&action)) {
        scope_.spawn("p2p.dial", dialer().outbound(session, dial->peer));
      } else if (const auto* request = std::get_if<swarm::SendRequest>(&action)) {
        const auto bytes = static_cast<std::uint32_t>(session->metainfo().piece_bytes(request->piece));
        send(request->connection, PieceRequest{request->piece, 0, bytes});
      } else if (const auto* cancel = std::get_if<swarm::SendCancel>(&action)) {
        send(cancel->connection, CancelPiece{cancel->piece});
      } else if (const auto* have = std::get_if<swarm::SendHave>(&action)) {
        // A peer that has the piece needs the news only to rank this host's next request. One that waits for a piece gets it with that.
        const bool can_wait = !session->swarm.peer_lacks(have->connection, have->piece) ||
                              (!session->info.growth && uploader().giver().has_request(have->connection));
        if (const LinkPtr link = link_of(have->connection)) links().queue(*link, AnnouncePiece{have->piece}, can_wait);
      } else if (const auto* dropped = std::get_if<swarm::SendDropped>(&action)) {
        uploader().giver().cancelled(dropped->connection, dropped->piece);
        send(dropped->connection, PieceError{dropped->piece, "piece not available"});
      } else if (const auto* complete = std::get_if<swarm::SendComplete>(&action)) {
        send(complete->connection, Complete{});
      } else if (const auto* closing = std::get_if<swarm::Close>(&action)) {
        const LinkPtr link = link_of(closing->connection);
        if (!link) continue;
        log::debug("p2p.closed", "peer={} infohash={} reason={}", link->peer.peer_id.hex(), session->infohash.hex(),
                   swarm::name_of(closing->reason));
        const bool is_healthy = closing->reason != swarm::CloseReason::kBadPiece && closing->reason != swarm::CloseReason::kSilent;
        is_healthy ? links().release(link, closing->in_transit) : links().close(link);
      } else if (const auto* announcement = std::get_if<swarm::Announce>(&action)) {
        if (announcer_ != nullptr) scope_.spawn("p2p.announce", tracking().announce(session, announcement->complete));
      } else if (const auto* fetch = std::get_if<swarm::FetchPiece>(&action)) {
        scope_.spawn("p2p.fallback", fetcher().fall_back(session, fetch->piece));
      }
    }
  }
  std::vector<LinkPtr> stuck;
  for (const auto& [id, link] : session->links)
    if (link->out.size() > kQueuedFramesMax) stuck.push_back(link);
  for (const LinkPtr& link : stuck) links().close(link);
  pace_next_layer(*session);
}

void Sessions::fail_session(const SessionPtr& session, Error error) {
  if (session->downloading && !session->swarm.is_verified()) counters_.downloads_failed.add();
  if (error.code == Code::kNotFound && !session->torrent->is_source()) error.code = Code::kIo;  // a file is missing, not the blob
  if (!session->failed) session->failed = std::move(error);
  session->abandoned.request_stop();
  std::vector<LinkPtr> all;
  for (const auto& [id, link] : session->links) all.push_back(link);
  for (const LinkPtr& link : all) links().close(link);
  pace_next_layer(*session);
  forget(session);
  session->changed.notify();
}

void Sessions::forget(const SessionPtr& session) {
  const auto found = sessions_.find(session->name);
  if (found != sessions_.end() && found->second == session) sessions_.erase(found);
  counters_.torrents.set(static_cast<double>(sessions_.size()));
}

bool Sessions::is_idle(const Session& session) const {
  if (!session.readers.empty()) return false;
  const MonotonicTime time = now();
  if (session.is_window()) return time - std::max(session.read_at, session.given_at) > kGivingFor || time - session.read_at > kWindowLingerMax;
  if (session.torrent->is_source()) return session.swarm.is_verified() && session.links.empty();  // the stored blob replaces it
  if (time - session.used_at <= options_.seeder_tti) return false;
  if (session.downloading && !session.swarm.is_verified()) return session.is_lazy() && !options_.fills_in_background;
  return session.links.empty();
}

void Sessions::tick_session(const SessionPtr& session) {
  const MonotonicTime time = now();
  if (session->needs_plan) planner().plan(session);
  if (session->swarm.needed().count() == 0) session->progress_at = time;
  if (session->swarm.next_tick() <= time) {
    session->swarm.tick(time);
    settle(session);
  }
  if (session->downloading && !session->swarm.is_verified() && time - session->progress_at > options_.leecher_tti) {
    fail_session(session, Error{Code::kUnavailable, fmt::format("no piece of {} received from any peer for {} s", session->metainfo().digest.str(),
                                                                std::chrono::duration_cast<std::chrono::seconds>(options_.leecher_tti).count())});
    return;
  }
  if (receiver().is_disk_slow() && may_bypass_disk(*session)) {
    session->downloading = false;  // no failure: its readers continue
    return fail_session(session, {Code::kDiskFull, "the cache disk is slower than the network"});
  }
  std::vector<LinkPtr> silent;
  for (const auto& [id, link] : session->links)
    if (session->swarm.is_verified() && !link->upload && time - link->active_at > options_.seeder_tti) silent.push_back(link);
  for (const LinkPtr& link : silent) links().close(link);
  if (!is_idle(*session)) return;
  session->downloading = false;  // so it does not count as a failure
  fail_session(session, Error{Code::kCancelled, "the torrent is idle"});
}

net::Task<void> Sessions::tick_loop() {
  MonotonicTime trimmed = now();
  MonotonicTime checked = now();
  while (!stopped_) {
    const auto seen = busy_.version();
    MonotonicTime next = now() + 1s;
    receiver().sample_disk();
    // Stepping a session may forget it or make others: a copy of the list is stepped.
    std::vector<SessionPtr> all;
    for (const auto& [digest, session] : sessions_) all.push_back(session);
    for (const SessionPtr& session : all) {
      tick_session(session);
      next = std::min(next, session->swarm.next_tick());
    }
    all.clear();  // else a torrent that is removed meanwhile keeps its file open, and this loop has to free its pages
    planner().choose_filling();
    uploader().give();
    if (now() - checked > 500ms) {
      links().close_unauthorized();
      links().close_unreachable();
      checked = now();
    }
    if (now() - trimmed > 5s) {
      dialer().contacts().close_idle(now() - Contacts::kIdleMax);
      receiver().trim_buffers();
      trimmed = now();
    }
    const bool nothing = sessions_.empty() && now() - trimmed < 4s;
    const Duration pause = nothing ? Duration(5s) : std::max<Duration>(next - now(), 1ms);
    auto waited = co_await busy_.wait(seen, pause);
    if (!waited && waited.error().code == Code::kCancelled) co_return Result<>{};
  }
  co_return Result<>{};
}

void Sessions::note_progress(Session& session) {
  session.progress_at = session.used_at = now();
  advance_prefix(session);
  session.changed.notify();
}

SessionPtr Sessions::find(const Digest& name) const {
  const auto found = sessions_.find(name);
  return found == sessions_.end() ? nullptr : found->second;
}

void Sessions::rename(const SessionPtr& session, const Digest& name) {
  if (sessions_.contains(name) || opening_.find(name)) return;
  forget(session);
  session->name = name;
  session->renew_at = {};
  sessions_[name] = session;
  counters_.torrents.set(static_cast<double>(sessions_.size()));
}

net::Task<std::set<Digest>> Sessions::in_use() const {
  std::set<Digest> used;
  for (const auto& [digest, session] : sessions_) {
    const bool gives = std::ranges::any_of(session->links, [](const auto& entry) { return entry.second->upload.has_value(); });
    const bool is_pulled = session->downloading && !session->swarm.is_verified() && !session->is_lazy();
    if (!session->readers.empty() || is_pulled || gives || now() - session->given_at < kGivingFor) used.insert({digest, session->first_name});
  }
  for (const Digest& digest : opening_.keys()) used.insert(digest);
  co_return used;
}

}  // namespace kraken::p2p
