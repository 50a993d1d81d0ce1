// What Swarm does about givers that are silent, slow, late or scarce: their requests go to others.

#include <algorithm>

#include "src/p2p/swarm/swarm.h"

namespace kraken::p2p::swarm {
namespace {

/// Where all givers have become slow at once, one of them must be left to finish the piece. Only a move that throws
/// bytes away counts: a request that still waits, perhaps behind a piece that trickles, loses nothing.
constexpr int kMovesMax = 2;
/// So many pieces come twice from an origin that knows no CANCEL, before that is found out.
constexpr std::uint32_t kSparedMax = 4;

}  // namespace

bool Swarm::other_has(ConnectionId id, std::uint32_t piece) const {
  for (std::size_t at = 0; at < connections_.size(); ++at)
    if (connections_.id(at) != id && connections_[at].trusted() && connections_[at].bitfield.test(piece)) return true;
  return false;
}

void Swarm::withdraw(ConnectionId id, Connection& connection, std::uint32_t piece) {
  ++stats_.taken_away;
  if (connection.receiving == piece) connection.receiving.reset();
  if (receiver_[piece] != id.value()) {
    connection.add_owed(piece);
    actions_.emplace_back(SendCancel{id, piece});
  }
  release(id, piece);
  connection.forget_request(piece);
}

/// A reader waits for this piece: it is asked for out of turn, and of another where its giver is late.
void Swarm::hurry(MonotonicTime now, std::uint32_t piece) {
  if (holder_[piece] == kFallback) return;
  const ConnectionId holder(holder_[piece]);
  Connection* late = connections_.find(holder);
  if (late != nullptr && !silence_.is_late(now, options_, *late, piece)) return;
  const bool begun = receiver_[piece] != kNobody;
  if (begun && std::ranges::count(moved_, piece) >= kMovesMax) return;
  // Whoever began a piece last and has finished it is alive, and not slow.
  std::optional<std::size_t> best;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& other = connections_[at];
    if (&other == late || !other.trusted() || !other.bitfield.test(piece) || other.has_more_requests_than(limit_each_))
      continue;
    if (other.origin && choice_.leaves_to_another(now, options_, silence_.usual_service(), piece, other.run)) continue;
    if (other.is_far && !importable(now, other).test(piece)) continue;
    const bool sends_in_vain = other.payload_since && !other.receiving;
    if (sends_in_vain || std::ranges::contains(other.owed, piece)) continue;
    if (!best || other.last_payload_began > connections_[*best].last_payload_began) best = at;
  }
  if (!best) return;
  if (begun) moved_.push_back(piece);
  if (late != nullptr) withdraw(holder, *late, piece);
  request(now, connections_.id(*best), connections_[*best], piece);
}

/// After a stall, all hosts queue at the first one that reached a node, which would send every copy itself. A request
/// that may already be answered stays.
void Swarm::move_to_idle(MonotonicTime now, ConnectionId id, Connection& neighbour, std::uint32_t piece) {
  if (!neighbour.is_leecher() || neighbour.is_far || !neighbour.trusted() || receiver_[piece] != kNobody) return;
  const ConnectionId holder(holder_[piece]);
  Connection* busy = connections_.find(holder);
  if (busy == nullptr || busy->misses_cancels) return;
  const auto place = std::ranges::find(busy->outstanding, piece, &Outstanding::piece) - busy->outstanding.begin();
  if (place <= busy->in_transit) return;
  withdraw(holder, *busy, piece);
  request(now, id, neighbour, piece);
  ask_all(now);
}

/// A neighbour has got this piece. A whole fleet wants the few pieces of a range at once, and its requests wait long at
/// the origins, which would send each many times: one that still waits goes to the neighbour, and the origin is asked
/// for another. Now and then it comes from both. The source of a growing blob is always spared like this.
void Swarm::spare_origin(MonotonicTime now, ConnectionId id, Connection& neighbour, std::uint32_t piece) {
  if (verified_ || receiver_[piece] != kNobody || neighbour.origin) return;
  const ConnectionId holder(holder_[piece]);
  Connection* origin = connections_.find(holder);
  if (origin == nullptr || !origin->origin) return;
  const bool is_crowded =
      choice_.is_in_fleet() && choice_.is_in_range(piece) && !origin->misses_cancels && origin->spared < kSparedMax;
  if (!is_crowded && !origin->is_source()) return;
  if (!neighbour.trusted() || neighbour.has_more_requests_than(limit_each_)) return;
  ++origin->spared;
  withdraw(holder, *origin, piece);
  request(now, id, neighbour, piece);
  ask_all(now);
}

/// Whatever others have too is open to them again; whether there was any.
bool Swarm::take_away(ConnectionId id, Connection& connection) {
  bool taken = false;
  for (std::size_t i = connection.asked; i-- > 0;) {
    const std::uint32_t piece = connection.outstanding[i].piece;
    if (!other_has(id, piece)) continue;
    taken = true;
    withdraw(id, connection, piece);
  }
  return taken;
}

/// A giver that others outrun loses its requests to them. True: what it sends has long been of no use.
bool Swarm::watch_trickle(MonotonicTime now, ConnectionId id, Connection& connection) {
  if (connection.slow && !connection.payload_since && now >= connection.rests_until) connection.slow = false;
  const bool trickles = silence_.trickles(now, options_, connection);
  // Also from one that is known to be slow: what nobody else had when it was asked, others may have now.
  if ((trickles || connection.slow) && take_away(id, connection)) connection.slow = true;
  return trickles && connection.slow && !connection.receiving &&
         now - *connection.payload_since >= options_.silence_max;
}

void Swarm::watch_silence(MonotonicTime now) {
  std::vector<ConnectionId> silent;
  std::vector<ConnectionId> useless;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    Connection& connection = connections_[at];
    const ConnectionId id = connections_.id(at);
    if (watch_trickle(now, id, connection)) {
      silent.push_back(id);
      continue;
    }
    auto verdict = silence_.judge(now, options_, connection);
    if (verdict == Silence::Verdict::kForgive) {
      connection.suspect = false;
      verdict = silence_.judge(now, options_, connection);
    }
    if (verdict == Silence::Verdict::kClose) {
      silent.push_back(id);
    } else if (verdict == Silence::Verdict::kSilent) {
      const MonotonicTime heard = std::max(Silence::since(connection), connection.heard);
      if (take_away(id, connection)) {
        ++connection.timeouts;
        silence_.timed_out(options_);
        connection.suspect = true;
        connection.suspect_since = now;
      } else if (now - heard >= options_.silence_max) {
        silent.push_back(id);
      }
    } else if (connection.outstanding.empty() && connection.erred && connection.useful_pieces == 0) {
      // What it took back may be there again after a repair; only a new handshake tells.
      useless.push_back(id);
    }
  }
  for (const ConnectionId id : silent) close(now, id, CloseReason::kSilent, options_.silent_pause);
  for (const ConnectionId id : useless) close(now, id, CloseReason::kIdle, options_.lonely_pause);
}

}  // namespace kraken::p2p::swarm
