#include "src/p2p/driver.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::p2p {
namespace {

using namespace std::chrono_literals;

constexpr Duration kGivingFor = 2s;  // a peer that takes piece after piece asks again sooner
constexpr Duration kWindowLingerMax = 30s;
constexpr std::size_t kQueuedFramesMax = 10000;  // as Uber Kraken; a peer that reads nothing is closed

/// Whether its clients would be served sooner through a window in memory. Hosts with windows share little, so a fleet
/// that still depends on this host's pieces keeps to its disks.
bool may_bypass_disk(const Session& session) {
  constexpr std::uint64_t kPieceBytesMax = 4 << 20;
  const auto waits = [&](const auto& reader) {
    return !reader.second.ranges && reader.second.position && *reader.second.position + 2 >= session.prefix();
  };
  const auto& demands = session.readers.demands;
  return session.is_hashed() && !session.is_window() && session.swarm().needed().count() > 4 &&
         session.metainfo().piece_length <= kPieceBytesMax && !demands.empty() && std::ranges::all_of(demands, waits) &&
         session.swarm().has_enough_seeders();
}

bool is_sending(const Session& session) {
  return std::ranges::any_of(session.links(), [](const auto& link) { return !!link.second->sending.run; });
}

LinkPtr link_of(const Session& session, swarm::ConnectionId id) {
  const auto found = session.links().find(id);
  return found == session.links().end() ? nullptr : found->second;
}

}  // namespace

void Driver::settle() {
  for (auto due = uses_.agenda.take(); !due.empty(); due = uses_.agenda.take()) {
    for (const SessionPtr& session : due) {
      const Session::Report report = session->take_report();
      if (report.has_ended) end(session);
      if (!session->failure()) {
        if (report.has_opened) begin(session);
        for (const swarm::Action& action : report.actions) carry_out(session, action);
        uses_.links.close_if(*session, [](const Link& link) { return link.out.size() > kQueuedFramesMax; });
      }
      order_.update(session);
    }
    uses_.uploader.give_if_requested();
  }
}

void Driver::begin(const SessionPtr& session) {
  net::Scope& scope = context_.scope;
  if (session->torrent()->is_source()) scope.spawn("p2p.source", Tracking::follow_store(session));
  if (session->is_download()) {
    order_.add(session);
    uses_.planner.plan(session);
    if (!session->is_window()) scope.spawn("p2p.verify", uses_.verifier.verify(session));
    if (session->info().growth) scope.spawn("p2p.follow", uses_.tracking.follow_tracker(session));
  }
  busy_.notify();
}

void Driver::end(const SessionPtr& session) {
  if (session->is_downloading()) context_.counters.downloads_failed.add();
  uses_.links.close_if(*session, [](const Link&) { return true; });
  uses_.sessions.forget(session);
}

void Driver::carry_out(const SessionPtr& session, const swarm::Action& action) {
  const auto send = [&](swarm::ConnectionId id, const Message& message, bool can_wait = false) {
    if (const LinkPtr link = link_of(*session, id)) link->send(message, can_wait);
  };
  if (const auto* dial = std::get_if<swarm::Dial>(&action)) {
    context_.scope.spawn("p2p.dial", uses_.dialer.outbound(session, dial->peer));
  } else if (const auto* request = std::get_if<swarm::SendRequest>(&action)) {
    const auto bytes = static_cast<std::uint32_t>(session->metainfo().piece_bytes(request->piece));
    send(request->connection, PieceRequest{request->piece, 0, bytes, request->joins});
  } else if (const auto* cancel = std::get_if<swarm::SendCancel>(&action)) {
    send(cancel->connection, CancelPiece{cancel->piece});
  } else if (const auto* have = std::get_if<swarm::SendHave>(&action)) {
    // A peer that has the piece needs the news only to rank this host's next request. One that waits for a piece gets
    // it with that.
    const bool can_wait = !session->swarm().peer_lacks(have->connection, have->piece) ||
                          (!session->info().growth && uses_.uploader.has_request(have->connection));
    send(have->connection, AnnouncePiece{have->piece}, can_wait);
  } else if (const auto* dropped = std::get_if<swarm::SendDropped>(&action)) {
    uses_.uploader.cancel(dropped->connection, dropped->piece);
    send(dropped->connection, PieceError{dropped->piece, "piece not available"});
  } else if (const auto* complete = std::get_if<swarm::SendComplete>(&action)) {
    send(complete->connection, Complete{});
  } else if (const auto* closing = std::get_if<swarm::Close>(&action)) {
    const LinkPtr link = link_of(*session, closing->connection);
    if (!link) return;
    log::debug("p2p.closed", "peer={} infohash={} reason={}", link->terms.peer.peer_id.hex(), session->infohash().hex(),
               swarm::name_of(closing->reason));
    const bool is_healthy =
        closing->reason != swarm::CloseReason::kBadPiece && closing->reason != swarm::CloseReason::kSilent;
    is_healthy ? uses_.links.release(link, closing->in_transit) : uses_.links.close(link);
  } else if (const auto* announcement = std::get_if<swarm::Announce>(&action)) {
    context_.scope.spawn("p2p.announce", uses_.tracking.announce(session, announcement->complete));
  } else if (const auto* fetch = std::get_if<swarm::FetchPiece>(&action)) {
    context_.scope.spawn("p2p.fallback", uses_.fetcher.fall_back(session, fetch->piece));
  }
}

bool Driver::is_idle(const Session& session) const {
  if (!session.readers.demands.empty()) return false;
  const MonotonicTime time = now();
  const MonotonicTime read_at = session.readers.left_at;
  if (session.is_released() && session.swarm().is_verified()) {
    const auto has_request = [&](const auto& link) { return uses_.uploader.has_request(link.first); };
    const bool is_read = time - session.used_at() <= kGivingFor || is_sending(session) ||
                         std::ranges::any_of(session.links(), has_request);
    if (session.links().empty() || !is_read) return true;
  }
  if (session.is_window())
    return time - std::max(read_at, session.traffic.given_at) > kGivingFor || time - read_at > kWindowLingerMax;
  // The stored blob replaces it.
  if (session.torrent()->is_source()) return session.swarm().is_verified() && session.links().empty();
  if (time - session.used_at() <= context_.options.tuning.seeder_tti) return false;
  if (session.is_downloading()) return session.is_lazy() && !context_.options.fills_in_background;
  return session.links().empty();
}

void Driver::tick(const SessionPtr& session) {
  const Tuning& tuning = context_.options.tuning;
  const MonotonicTime time = now();
  if (session->readers.needs_plan) uses_.planner.plan(session);
  if (session->swarm().needed().count() == 0) session->note_satisfied();
  if (session->swarm().next_tick() <= time) session->steer().tick(time);
  if (session->is_downloading() && time - session->progress_at() > tuning.leecher_tti) {
    return session->fail({Code::kUnavailable, fmt::format("no piece of {} received from any peer for {} s",
                                                          session->metainfo().digest, tuning.leecher_tti / 1s)});
  }
  // Its readers continue through a window.
  if (uses_.receiver.is_disk_slow() && may_bypass_disk(*session))
    return session->close({Code::kDiskFull, "the cache disk is slower than the network"});
  if (session->swarm().is_verified())
    uses_.links.close_if(
        *session, [&](const Link& link) { return !link.sending.run && time - link.active_at > tuning.seeder_tti; });
  close_if_idle(*session);
}

void Driver::close_if_idle(Session& session) const {
  if (is_idle(session)) session.close({Code::kCancelled, "the torrent is idle"});
}

void Driver::release(const Digest& digest) {
  uses_.sessions.release(digest);
  if (const SessionPtr session = uses_.sessions.find(digest)) close_if_idle(*session);
}

net::Task<void> Driver::tick_loop() {
  MonotonicTime trimmed = now();
  MonotonicTime checked = now();
  while (!context_.is_stopped) {
    const auto seen = busy_.version();
    MonotonicTime next = now() + 1s;
    bool has_sessions = false;
    uses_.receiver.sample_disk();
    for (const SessionPtr& session : uses_.sessions.all()) {
      tick(session);
      next = std::min(next, session->swarm().next_tick());
      has_sessions = true;
    }
    uses_.planner.choose_filling(uses_.sessions.all());
    uses_.uploader.give();
    if (now() - checked > 500ms) {
      uses_.links.close_unauthorized();
      uses_.links.close_unreachable();
      checked = now();
    }
    if (now() - trimmed > 5s) {
      uses_.contacts.close_idle(now());
      uses_.receiver.trim_buffers();
      trimmed = now();
    }
    const bool rests = !has_sessions && now() - trimmed < 4s;
    const Duration pause = rests ? Duration(5s) : std::max<Duration>(next - now(), 1ms);
    const auto waited = co_await busy_.wait(seen, pause);
    if (!waited && waited.error().code == Code::kCancelled) break;
  }
  co_return Result<>{};
}

std::set<Digest> Driver::in_use() const {
  std::set<Digest> used;
  for (const SessionPtr& session : uses_.sessions.all()) {
    const bool gives = now() - session->traffic.given_at < kGivingFor || is_sending(*session);
    const bool is_pulled = session->is_downloading() && !session->is_lazy();
    if (!session->readers.demands.empty() || is_pulled || gives) used.insert({session->name(), session->first_name()});
  }
  for (const Digest& digest : uses_.sessions.in_transition()) used.insert(digest);
  return used;
}

}  // namespace kraken::p2p
