#include "src/p2p/swarm/swarm.h"

#include <algorithm>
#include <utility>

#include "src/base/assert.h"

namespace kraken::p2p::swarm {

namespace {

constexpr Duration kTick = 100ms;
constexpr Duration kYieldingPace = 500ms;  // between the requests of a later layer; its client must not time out
/// From this round trip on, slow start and Linux's default buffers keep one connection below about 1 Gbit/s.
constexpr Duration kDistant = 25ms;
/// A second connection dialled by the same side replaces one that has been silent for so long.
constexpr Duration kStale = 10s;

}  // namespace

std::string_view name_of(CloseReason reason) {
  switch (reason) {
    case CloseReason::kBothComplete: return "both_complete";
    case CloseReason::kBadPiece: return "bad_piece";
    case CloseReason::kSilent: return "silent";
    case CloseReason::kDuplicate: return "duplicate";
    case CloseReason::kIdle: return "idle";
  }
  return "unknown";
}

Swarm::Swarm(Options options, PeerId self, Bitfield have, bool is_verified, bool dials, std::uint64_t seed)
    : have_(std::move(have)),
      needed_(have_.size(), true),
      dials_(dials),
      verified_(is_verified),
      choice_(have_),
      options_(options),
      self_(self),
      rng_(seed),
      peers_(self),
      stall_(~seed),
      holder_(verified_ ? 0 : have_.size(), kNobody),
      receiver_(verified_ ? 0 : have_.size(), kNobody),
      next_tick_(MonotonicTime::max()) {
  KR_ASSERT(!verified_ || have_.all());
  needed_.subtract(have_);
}

// --- small things

std::size_t Swarm::useful() const {
  std::size_t count = 0;
  for (std::size_t at = 0; at < connections_.size(); ++at) count += connections_[at].useful() ? 1 : 0;
  return count;
}

std::uint32_t Swarm::queued() const {
  std::uint32_t count = 0;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& connection = connections_[at];
    if (connection.trusted() && connection.round_trip < kDistant) count += connection.queued();
  }
  return count;
}

bool Swarm::has_enough_seeders() const {
  constexpr std::size_t kHostsPerSeeder = 3;
  std::size_t seeders = 0;
  for (std::size_t at = 0; at < connections_.size(); ++at) seeders += connections_[at].is_leecher() ? 0 : 1;
  return seeders > 0 && (seeders == connections_.size() || peers_.downloaders() < kHostsPerSeeder * seeders);
}

double Swarm::share_of(ConnectionId id) const {
  const Connection* connection = connections_.find(id);
  if (connection == nullptr || have_.size() == 0) return 1;
  return static_cast<double>(connection->bitfield.count()) / have_.size();
}

std::uint32_t Swarm::first_missing_of(ConnectionId id) const {
  const Connection* connection = connections_.find(id);
  return connection == nullptr ? have_.size() : connection->first_missing;
}

bool Swarm::peer_lacks(ConnectionId id, std::uint32_t piece) const {
  const Connection* connection = connections_.find(id);
  return connection != nullptr && !connection->bitfield.test(piece);
}

bool Swarm::is_origin(ConnectionId id) const {
  const Connection* connection = connections_.find(id);
  return connection != nullptr && connection->origin;
}

std::vector<std::pair<PeerId, Bitfield>> Swarm::neighbours() const {
  std::vector<std::pair<PeerId, Bitfield>> all;
  all.reserve(connections_.size());
  for (std::size_t at = 0; at < connections_.size(); ++at)
    all.emplace_back(connections_[at].peer_id, connections_[at].bitfield);
  return all;
}

AnnounceTimer::State Swarm::announce_state(MonotonicTime now) const {
  using enum AnnounceTimer::State;
  const bool has_few = connections_.size() * 2 < options_.dial_until;
  if (needed_.count() == 0) return has_few ? kFewPeers : kHealthy;
  if (has_few && useful() == 0 && !(peers_.dialing() > 0 && peers_.knows_node())) return kIsolated;
  if (stall_.is_stalled(now)) return kStalled;
  return has_few ? kFewPeers : kHealthy;
}

std::vector<Action> Swarm::take() { return std::exchange(actions_, {}); }

void Swarm::take(std::vector<Action>& into) {
  into.clear();
  into.swap(actions_);
}

// --- connections

void Swarm::start(MonotonicTime now) {
  started_ = true;
  stall_.reset(now);
  if (!dials_ || verified_) return;
  announces_.began();
  actions_.emplace_back(Announce{.complete = false});
  next_tick_ = now + kTick;
}

void Swarm::handout(MonotonicTime now, const std::vector<PeerInfo>& peers, Duration interval, const std::vector<PeerInfo>& suggested) {
  announces_.ended(now, peers_.learn(now, peers), interval, rng_.unit());
  suggest(now, suggested);
}

void Swarm::suggest(MonotonicTime now, const std::vector<PeerInfo>& peers) {
  peers_.prefer(peers);
  choice_.set_turn(peers_.turn(options_));
  dial(now);
}

void Swarm::announce_failed(MonotonicTime now) { announces_.ended(now, false, {}, rng_.unit()); }

void Swarm::dial(MonotonicTime now) {
  if (!dials_ || have_.all()) return;
  const std::size_t taken = connections_.size() + peers_.dialing();
  if (taken >= options_.dial_until) return;
  for (PeerInfo& peer : peers_.choose(now, options_, options_.dial_until - taken, useful() == 0, rng_))
    actions_.emplace_back(Dial{std::move(peer)});
}

void Swarm::dial_failed(MonotonicTime now, const PeerId& peer, DialFailure failure) {
  const Duration pause = failure == DialFailure::kRefused ? options_.refused_pause : options_.failed_pause;
  if (!peers_.dial_failed(now, options_, peer, pause)) return;
  choice_.set_turn(peers_.turn(options_));
  dial(now);
  if (abstains_since_) ask_all(now);
}

bool Swarm::connected(MonotonicTime now, ConnectionId id, const PeerInfo& peer, bool outgoing, Bitfield bitfield, const Path& path) {
  KR_ASSERT(bitfield.size() == have_.size());
  if (outgoing) peers_.dial_answered(peer.peer_id);
  if (peer.peer_id == self_ || peers_.banned(peer.peer_id)) return false;
  if (verified_ && bitfield.all()) return false;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& connection = connections_[at];
    if (connection.peer_id != peer.peer_id) continue;
    // Both dialled at once: both keep the one that the smaller id dialled, so that exactly one remains.
    const bool keep_new = connection.outgoing == outgoing ? connection.heard + kStale < now
                                                          : outgoing == (self_ < peer.peer_id);
    if (!keep_new) return false;
    close(now, connections_.id(at), CloseReason::kDuplicate, Duration::zero());
    break;
  }
  // Peers that deliver nothing must not take the place of the node that a stalled download has dialled.
  const bool is_rescue = outgoing && peer.origin && stall_.is_stalled(now);
  if (connections_.size() >= options_.connections_max + (is_rescue ? 1 : 0)) return false;

  Connection connection;
  connection.peer_id = peer.peer_id;
  connection.origin = peer.origin && (peer.complete || bitfield.all());
  has_met_origin_ |= peer.origin;
  connection.outgoing = outgoing;
  connection.set_path(now, path);
  // A node that does not name its zone is probably in another.
  const Zone zone = Zone::of(self_);
  connection.is_far = peer.origin ? zone.is_known() && zone != path.zone : are_apart(self_, peer.peer_id);
  connection.bitfield = std::move(bitfield);
  connection.heard = connection.paid = now;
  connection.done = connection.bitfield.all();
  connection.first_missing = connection.bitfield.first_missing(0);
  connection.useful_pieces = connection.bitfield.count_common(needed_);
  if (connection.is_leecher()) choice_.leecher_came(connection.bitfield);
  peers_.connected(peer, outgoing);
  if (connection.done) peers_.completed(peer.peer_id);
  choice_.set_turn(peers_.turn(options_));
  connections_.add(id, std::move(connection));
  set_run_max(id, path.run_max);
  make_offers(now);
  ask_all(now);
  return true;
}

void Swarm::drop(MonotonicTime now, ConnectionId id, Duration pause) {
  const auto connection = connections_.extract(id);
  if (!connection) return;
  if (connection->is_leecher()) choice_.leecher_left(connection->bitfield);
  for (const Outstanding& request : connection->outstanding) release(id, request.piece);
  peers_.dropped(now, options_, connection->peer_id, pause);
}

void Swarm::disconnected(MonotonicTime now, ConnectionId id) {
  const Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  drop(now, id, peers_.ended(options_, connection->peer_id));
  if (verified_) return;
  ask_all(now);
  dial(now);
}

void Swarm::close(MonotonicTime now, ConnectionId id, CloseReason reason, Duration duration) {
  actions_.emplace_back(Close{id, reason, connections_.find(id)->in_transit});
  drop(now, id, duration);
}

// --- what peers say

void Swarm::learn(Connection& connection, std::uint32_t piece) {
  if (connection.bitfield.test(piece)) return;
  connection.bitfield.set(piece);
  if (piece == connection.first_missing) connection.first_missing = connection.bitfield.first_missing(piece);
  connection.useful_pieces += needed_.test(piece) ? 1 : 0;
  if (connection.is_leecher()) choice_.leecher_has(piece);
}

void Swarm::peer_has(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->heard = now;
  learn(*connection, piece);
  if (has_stalled_ && connection->asked == 0 && needed_.test(piece)) move_to_idle(now, id, *connection, piece);
  if (has_met_origin_) spare_origin(now, id, *connection, piece);
  // Only this neighbour can be asked for more than before.
  if ((connection->queued() < limit_each_ || connection->is_source()) && choice_.is_open(piece)) ask_all(now);
}

void Swarm::peer_has(MonotonicTime now, ConnectionId id, std::span<const std::uint32_t> pieces) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  for (const std::uint32_t piece : pieces) learn(*connection, piece);
  for (const std::uint32_t piece : pieces) peer_has(now, id, piece);
}

void Swarm::gave(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->heard = now;
  learn(*connection, piece);
  if (offers_) offers_->sent(now, piece);
  make_offers(now);
}

void Swarm::peer_complete(MonotonicTime now, ConnectionId id) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->heard = now;
  if (verified_) return close(now, id, CloseReason::kBothComplete, Duration::zero());
  if (!connection->done) {
    if (connection->is_leecher()) choice_.leecher_left(connection->bitfield);
    connection->done = true;
    peers_.completed(connection->peer_id);
    choice_.set_turn(peers_.turn(options_));
    connection->bitfield.set_all();
    connection->useful_pieces = needed_.count();
  }
  ask_all(now);
}

void Swarm::peer_error(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->heard = now;
  if (verified_ || receiver_[piece] == id.value()) return;  // its bytes say more
  const bool asked = holder_[piece] == id.value();
  connection->forget_request(piece);
  std::erase(connection->owed, piece);
  release(id, piece);
  // It has not what it said: not asked again for this piece unless it announces it anew.
  if (connection->bitfield.test(piece)) {
    connection->bitfield.set(piece, false);
    if (connection->is_leecher()) choice_.leecher_lost(piece);
    if (std::exchange(connection->done, false) && connection->is_leecher()) choice_.leecher_came(connection->bitfield);
    if (needed_.test(piece)) --connection->useful_pieces;
    connection->erred |= asked;
  }
  ask_all(now);
}

std::optional<Payload> Swarm::payload_begins(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr || verified_) return Payload::kDiscard;
  const bool asked = std::ranges::any_of(connection->outstanding, [&](const auto& request) { return request.piece == piece; });
  // Each request may be answered once, also if it was cancelled and then made again.
  const auto cancelled = std::ranges::find(connection->owed, piece);
  const bool owed = !asked && cancelled != connection->owed.end();
  if ((!asked && !owed) || receiver_[piece] == id.value()) return std::nullopt;
  connection->heard = now;
  connection->paid = now;
  connection->suspect = false;
  connection->timeouts = 0;
  connection->payload_since = now;
  if (owed) connection->owed.erase(cancelled);
  if (!owed) connection->spared = 0;
  connection->misses_cancels |= owed;
  if (have_.test(piece) || receiver_[piece] != kNobody) {
    connection->forget_request(piece);
    return Payload::kDiscard;
  }
  if (holder_[piece] != id.value()) {
    // Taken away from it as silent, and it comes after all, before the other's.
    if (holder_[piece] != kNobody) {
      const ConnectionId other(holder_[piece]);
      if (Connection* taker = connections_.find(other)) {
        taker->forget_request(piece);
        taker->add_owed(piece);
        actions_.emplace_back(SendCancel{other, piece});
      }
    }
    holder_[piece] = id.value();
    choice_.set_open(piece, false);
    if (!asked) connection->add_request(now, piece);
  }
  receiver_[piece] = id.value();
  connection->receiving = piece;
  return Payload::kTake;
}

void Swarm::payload_progress(MonotonicTime now, ConnectionId id) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->heard = connection->paid = now;
  stall_.bytes_arrived(now);
  connection->suspect = false;
}

void Swarm::payload_ends(MonotonicTime now, ConnectionId id) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  Silence::payload_ended(now, options_, *connection);
  connection->receiving.reset();
}

bool Swarm::may_write(ConnectionId id, std::uint32_t piece) const {
  return !verified_ && !have_.test(piece) && receiver_[piece] == id.value();
}

void Swarm::set_run_max(ConnectionId id, std::uint32_t pieces) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  const bool accepts_many = connection->in_transit_max > kLegacyRequestsMax;
  connection->run = static_cast<std::uint8_t>(accepts_many ? choice_.run_length(have_.size(), pieces) : 1);
}

void Swarm::piece_good(MonotonicTime now, ConnectionId id, std::uint32_t piece, std::uint32_t count) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr || !may_write(id, piece)) return;
  connection->heard = now;
  for (const Outstanding& request : connection->outstanding) {
    if (request.piece != piece) continue;
    silence_.served(now - std::max(request.since, connection->last_piece));
    break;
  }
  connection->paid = connection->last_piece = now;
  connection->count_delivery(now, count);
  for (std::uint32_t i = 0; i < count; ++i) connection->forget_request(piece + i);
  stall_.reset(now);
  if (!connection->is_leecher()) stall_.seeder_delivered();
  add_piece(now, id, piece, count);
}

void Swarm::add_piece(MonotonicTime now, ConnectionId from, std::uint32_t piece, std::uint32_t count) {
  for (const std::uint32_t end = piece + count; piece < end; ++piece) {
    receiver_[piece] = kNobody;
    holder_[piece] = kNobody;
    choice_.set_open(piece, false);
    have_.set(piece);
    const bool was_needed = needed_.test(piece);
    needed_.set(piece, false);
    std::erase(moved_, piece);
    ++stats_.good_pieces;
    for (std::size_t at = 0; at < connections_.size(); ++at) {
      Connection& neighbour = connections_[at];
      if (was_needed && neighbour.bitfield.test(piece)) --neighbour.useful_pieces;
      if (connections_.id(at) != from) actions_.emplace_back(SendHave{connections_.id(at), piece});
    }
  }
  abstains_since_.reset();
  ask_all(now);
}

void Swarm::piece_bad(MonotonicTime now, ConnectionId id, std::uint32_t) {
  const Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  ++stats_.bad_pieces;
  peers_.ban(connection->peer_id);
  close(now, id, CloseReason::kBadPiece, options_.failed_pause);
  ask_all(now);
  dial(now);
}

void Swarm::payload_dropped(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr || verified_) return;
  ++stats_.discarded_pieces;
  connection->forget_request(piece);
  release(id, piece);
  ask_all(now);
}

void Swarm::verified(MonotonicTime now) {
  KR_ASSERT(have_.all());
  if (verified_) return;
  verified_ = true;
  offers_.reset();
  next_tick_ = MonotonicTime::max();
  std::vector<ConnectionId> done;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const ConnectionId id = connections_.id(at);
    if (connections_[at].done) {
      done.push_back(id);
    } else {
      actions_.emplace_back(SendComplete{id});
    }
  }
  for (const ConnectionId id : done) close(now, id, CloseReason::kBothComplete, Duration::zero());
  if (dials_) actions_.emplace_back(Announce{.complete = true});
}

void Swarm::reader_at(MonotonicTime now, std::uint32_t reader, std::optional<std::uint32_t> piece) {
  choice_.reader_at(now, reader, piece);
}

// --- requests

void Swarm::release(ConnectionId id, std::uint32_t piece) {
  if (have_.test(piece) || holder_[piece] != id.value()) return;
  holder_[piece] = kNobody;
  receiver_[piece] = kNobody;
  choice_.set_open(piece, needed_.test(piece));
}

void Swarm::set_queued_ahead(MonotonicTime now, std::uint32_t requests) {
  // In a fleet, a later layer must already be spreading when its turn comes.
  const std::uint32_t enough = choice_.is_in_fleet() ? options_.outstanding : options_.outstanding / 2;
  if (std::exchange(yields_, requests >= enough) && !yields_) ask_all(now);
}

void Swarm::ask_all(MonotonicTime now) {
  if (verified_ || choice_.open_count() == 0 || connections_.empty()) return;
  if (has_met_origin_ && !is_background_) accept_offers(now);
  if (yields_ && !choice_.is_in_fleet() && now < requested_at_ + kYieldingPace) return;
  const bool takes_one = is_background_ || yields_;
  // Where other agents are connected, origins get their share of the requests in all, not each: what an agent can give,
  // an origin need not send twice (the bar: 1.5 copies for three agents at once).
  std::uint32_t useful_ones = 0;
  std::size_t agents = 0;
  std::size_t giving = 0;
  std::size_t at_origins = 0;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& connection = connections_[at];
    if (takes_one && connection.asked > 0 && connection.trusted()) return;
    if (connection.useful()) ++useful_ones;
    if (connection.origin) {
      at_origins += connection.queued();
    } else if (connection.trusted()) {
      ++agents;
      if (connection.useful_pieces > 0) ++giving;
    }
  }
  const std::uint32_t sharers = std::max(useful_ones, 1U);
  limit_each_ = std::clamp((options_.outstanding + sharers - 1) / sharers, 1U, options_.outstanding_each_max);
  // Also while those agents have nothing new: without it, a burst of requests to origins whenever that happens makes a
  // good part of all copies.
  const std::size_t least = giving >= 2 ? 1 : 2;
  const std::size_t origins_limit =
      agents == 0 ? SIZE_MAX : std::max<std::size_t>(least, options_.outstanding / (2 * (agents + 1)));
  // One request each before a second one for anybody; who is first is chance, so that no neighbour is always asked last.
  order_.clear();
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& connection = connections_[at];
    if (yields_ && connection.origin && giving > 0 && !choice_.is_in_fleet()) continue;  // an idle node would fill the link
    // A slow giver is better than none.
    const bool last_resort = useful_ones == 0 && connection.useful_pieces > 0 && !connection.suspect;
    if ((connection.useful() || last_resort) && connection.queued() < limit_each_) order_.push_back(at);
  }
  if (order_.empty()) return;
  std::ranges::rotate(order_, order_.begin() + static_cast<std::ptrdiff_t>(rng_.below(order_.size())));
  for (std::uint32_t depth = 1; depth <= limit_each_ && choice_.open_count() > 0; ++depth) {
    for (const std::size_t at : order_) {
      Connection& connection = connections_[at];
      while (connection.queued() < depth && !(connection.origin && at_origins >= origins_limit)) {
        if (!ask(now, connections_.id(at), connection)) break;
        if (takes_one) return;
        if (connection.origin && connection.queued() > 0) ++at_origins;
      }
    }
  }
}

bool Swarm::ask(MonotonicTime now, ConnectionId id, Connection& connection) {
  const bool alone = peers_.dialing_leechers() == 0;
  const Bitfield allowed = connection.is_far ? importable(now, connection) : Bitfield();
  const Bitfield& theirs = connection.is_far ? allowed : connection.bitfield;
  if (connection.run > 1 && connection.room() < connection.run) return false;
  const auto piece = choice_.choose(now, options_, silence_.usual_service(), alone, have_, connection, theirs, rng_);
  if (!piece) return false;
  const auto [first, end] = choice_.run_around(*piece, is_background_ || yields_ ? 1 : connection.run, theirs);
  for (std::uint32_t next = first; next < end; ++next) request(now, id, connection, next, next > first);
  return true;
}

void Swarm::request(MonotonicTime now, ConnectionId id, Connection& connection, std::uint32_t piece, bool joins) {
  holder_[piece] = id.value();
  choice_.set_open(piece, false);
  if (connection.asked == 0) connection.paid = now;
  connection.add_request(now, piece);
  requested_at_ = now;
  actions_.emplace_back(SendRequest{id, piece, joins});
}

// --- time

void Swarm::tick(MonotonicTime now) {
  if (verified_ || !started_) {
    next_tick_ = MonotonicTime::max();
    return;
  }
  next_tick_ = now + kTick;
  make_offers(now);
  if (have_.all()) return;
  watch_silence(now);
  const Duration patience = options_.reader_wait(options_.hurry_after, 4 * silence_.usual_service());
  for (const std::uint32_t piece : choice_.awaited(now, patience, have_))
    if (needed_.test(piece)) hurry(now, piece);
  ask_all(now);
  dial(now);
  watch_stall(now);
  if (dials_ && announces_.is_due(now, announce_state(now))) {
    announces_.began();
    actions_.emplace_back(Announce{.complete = false});
  }
}

}  // namespace kraken::p2p::swarm
