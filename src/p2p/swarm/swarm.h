#pragma once
// Swarm: which peers to have, which piece to ask of whom, what to tell whom, for one torrent on one host. Pure: time and
// what the peers did come in, actions come out; no clock, socket, thread or random device. The policy is
// reference swarm.md's: one request outstanding over many connections, rarest first with random ties, in order for a
// local reader, a silent giver's requests go to others, no duplicate-making endgame.
//
// After any input the caller takes the actions (`take`) and carries them out; `tick` is wanted by `next_tick()`.
// What this host gives to others is Giver's business (giver.h). Threads: one owner.

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/clock.h"
#include "src/base/rng.h"
#include "src/core/bitfield.h"
#include "src/core/peer.h"
#include "src/p2p/swarm/announce_timer.h"
#include "src/p2p/swarm/connection.h"
#include "src/p2p/swarm/known_peers.h"
#include "src/p2p/swarm/offers.h"
#include "src/p2p/swarm/options.h"
#include "src/p2p/swarm/piece_choice.h"
#include "src/p2p/swarm/silence.h"
#include "src/p2p/swarm/stall.h"

namespace kraken::p2p::swarm {

enum class CloseReason : std::uint8_t {
  kBothComplete,
  kBadPiece,      // its bytes did not match the piece sum: banned for this torrent
  kSilent,        // twice in a row it owed pieces and sent nothing
  kDuplicate,     // another connection to the same peer is kept
  kIdle,
};
std::string_view name_of(CloseReason reason);

struct Dial {
  PeerInfo peer;
};
struct SendRequest {
  ConnectionId connection;
  std::uint32_t piece;
  bool joins = false;  // the request before it, as part of a run
};
struct SendCancel {
  ConnectionId connection;
  std::uint32_t piece;
};
struct SendHave {
  ConnectionId connection;
  std::uint32_t piece;
};
/// This host no longer has the piece.
struct SendDropped {
  ConnectionId connection;
  std::uint32_t piece;
};
struct SendComplete {
  ConnectionId connection;
};
struct Close {
  ConnectionId connection;
  CloseReason reason;
  std::uint32_t in_transit = 0;  // for the next blob's Path
};
/// Ask the tracker; the answer comes back by `handout` or `announce_failed`.
struct Announce {
  bool complete;
};
/// Get the piece from a node over HTTP; then call `claim_fetched` if it arrived intact, and `fetch_ended` in any case.
struct FetchPiece {
  std::uint32_t piece;
};
using Action = std::variant<Dial, SendRequest, SendCancel, SendHave, SendDropped, SendComplete, Close, Announce, FetchPiece>;

enum class DialFailure : std::uint8_t {
  kRefused,   // closed without an answer to the handshake: full, as stock says it
  kFailed,    // not reachable, no answer in time
  kProtocol,  // answered nonsense, another torrent or another peer
};

/// What to do with a payload whose frame has arrived.
enum class Payload : std::uint8_t {
  kTake,     // receive it, check it, then piece_good or piece_bad
  kDiscard,  // read it from the socket and drop it: it is here already, or another connection delivers it
};

struct Stats {
  std::uint64_t good_pieces = 0;
  std::uint64_t bad_pieces = 0;
  std::uint64_t discarded_pieces = 0;
  std::uint64_t taken_away = 0;  // requests that a silent giver lost
};

class Swarm {
 public:
  /// `have`: the pieces that are on this host and may be given. `is_verified`: all of them, and the SHA-256 of the whole
  /// matched; such a host is a seeder. `dials`: whether this host opens connections and announces at all (origins do not).
  Swarm(Options options, PeerId self, Bitfield have, bool is_verified, bool dials, std::uint64_t seed);

  // --- inputs
  /// Begins: the first announce. `peers` that are known already may be given by handout.
  void start(MonotonicTime now);
  /// Never connected to, for this torrent.
  void ban(const PeerId& peer) { peers_.ban(peer); }
  void handout(MonotonicTime now, const std::vector<PeerInfo>& peers, Duration interval, const std::vector<PeerInfo>& suggested = {});
  void announce_failed(MonotonicTime now);
  /// Agents that this host knows from other blobs. They are dialled first, since a connection may still be open.
  void suggest(MonotonicTime now, const std::vector<PeerInfo>& peers);

  /// A connection whose handshake has arrived: kept under `id`, or refused (the caller closes it silently). A refusal
  /// has reasons of capacity or identity alone. REQUIRES: bitfield.size() is the torrent's, id is new.
  bool connected(MonotonicTime now, ConnectionId id, const PeerInfo& peer, bool outgoing, Bitfield bitfield, const Path& path = {});
  void dial_failed(MonotonicTime now, const PeerId& peer, DialFailure failure);
  /// The connection is gone, for whatever reason. Its requests go to others.
  void disconnected(MonotonicTime now, ConnectionId id);

  // What the peer of a connection said. Unknown connections are ignored. REQUIRES: piece < piece count.
  void peer_has(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  void peer_has(MonotonicTime now, ConnectionId id, std::span<const std::uint32_t> pieces);
  /// Changes nothing. For a simulator, which has thousands of swarms and knows which connections speak next.
  void prefetch(ConnectionId id) const { __builtin_prefetch(connections_.find(id)); }
  /// The step after that: what peer_has will look at.
  void prefetch(ConnectionId id, std::uint32_t piece) const {
    if (const Connection* connection = connections_.find(id)) connection->bitfield.prefetch(piece);
    needed_.prefetch(piece);
    choice_.prefetch(piece);
  }
  void peer_complete(MonotonicTime now, ConnectionId id);
  void peer_error(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  /// The frame before a piece's bytes. nullopt: nobody asked this peer for it; the caller closes as a breach of protocol.
  std::optional<Payload> payload_begins(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  /// Some of the bytes came.
  void payload_progress(MonotonicTime now, ConnectionId id);
  /// All of them came, wanted or not. The next payload may begin before this one is called good, bad or dropped.
  void payload_ends(MonotonicTime now, ConnectionId id);
  /// False if meanwhile another connection took the piece over: drop the rest. REQUIRES: after payload_begins gave kTake.
  bool may_write(ConnectionId id, std::uint32_t piece) const;
  /// The connection is fast enough for so many adjacent pieces to travel as one. 1: it is not.
  void set_run_max(ConnectionId id, std::uint32_t pieces);
  /// It is on the disk and its sum matched, as are the others of its run.
  void piece_good(MonotonicTime now, ConnectionId id, std::uint32_t piece, std::uint32_t count = 1);
  void piece_bad(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  /// It was to be discarded, or this host could not store it (disk).
  void payload_dropped(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  /// Takes a fetched piece away from the connections, so that the caller may write it. False: it is here already.
  bool claim_fetched(std::uint32_t piece);
  /// `succeeded`: the piece is on disk.
  void fetch_ended(MonotonicTime now, std::uint32_t piece, bool succeeded);
  /// Every piece is here and the SHA-256 of the whole matched.
  void verified(MonotonicTime now);

  /// A local reader stands at `piece`; nullopt: it has gone. `reader` is the caller's number of it.
  void reader_at(MonotonicTime now, std::uint32_t reader, std::optional<std::uint32_t> piece);
  /// It has asked for just the pieces [first, end), which come first. REQUIRES: first < end <= piece count.
  void reader_wants(std::uint32_t reader, std::uint32_t first, std::uint32_t end) { choice_.reader_wants(reader, first, end); }

  /// Only these pieces are requested from now on; at first all are. `is_background`: one at a time.
  void want(MonotonicTime now, Bitfield wanted, bool is_background = false);
  /// Of the layers that the client unpacks before this one, so many requests wait at peers. Enough of them fill the link, and
  /// this blob then gets one piece at a time.
  void set_queued_ahead(MonotonicTime now, std::uint32_t requests);
  void set_window(std::uint32_t pieces) { choice_.set_window(pieces); }
  /// A piece has appeared on this host's disk. REQUIRES: it was never wanted.
  void add_local(MonotonicTime now, std::uint32_t piece);
  /// A piece is removed to make room. REQUIRES: it is here, and not wanted.
  void remove_local(std::uint32_t piece);
  /// This host is the source of a growing blob (offers.h), whose pieces come in order by `add_local`. Replaces `start`.
  void start_as_source(MonotonicTime now);
  /// Another node has become the source: forgets all nodes, and asks the tracker again. REQUIRES: none is connected.
  void source_changed();
  /// A peer has requested a piece.
  Scarcity requested(MonotonicTime now, ConnectionId id, std::uint32_t piece);

  void tick(MonotonicTime now);

  // --- outputs
  std::vector<Action> take();
  /// The same, into room that is used again: what was there before is gone.
  void take(std::vector<Action>& into);
  bool has_actions() const { return !actions_.empty(); }
  /// When tick has something to do next.
  MonotonicTime next_tick() const { return next_tick_; }

  const Bitfield& have() const { return have_; }
  /// What a handshake says that this host has.
  Bitfield shown() const;
  /// Wanted, and not here.
  const Bitfield& needed() const { return needed_; }
  /// Whether a responsive neighbour has it.
  bool is_available(std::uint32_t piece) const { return other_has(ConnectionId(kNobody), piece); }
  /// Other agents that are known to download the blob, and not to be unreachable.
  std::size_t downloaders() const { return peers_.reachable_downloaders(); }
  bool has_all() const { return have_.all(); }
  bool is_verified() const { return verified_; }
  std::size_t connections() const { return connections_.size(); }
  std::size_t useful() const;
  /// Requests that wait at responsive, nearby peers. At distant ones they also wait while the link is idle.
  std::uint32_t queued() const;
  /// Whether the connected seeders alone could serve all who download.
  bool has_enough_seeders() const;
  /// Of the peer's blob, 0 to 1; 1 for an unknown connection. What Giver sorts by.
  double share_of(ConnectionId id) const;
  /// What the peer's client waits for, if it reads in order.
  std::uint32_t first_missing_of(ConnectionId id) const;
  bool peer_lacks(ConnectionId id, std::uint32_t piece) const;
  bool is_origin(ConnectionId id) const;
  /// A piece was sent to it: stock does not announce what it got to the one who gave it.
  void gave(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  std::vector<std::pair<PeerId, Bitfield>> neighbours() const;
  std::vector<Blacklisted> blacklist(MonotonicTime now) const { return peers_.blacklist(now); }
  bool banned(const PeerId& peer) const { return peers_.banned(peer); }
  const Stats& stats() const { return stats_; }
  Options& options() { return options_; }
  /// This host has another id from now on.
  void set_self(PeerId self) {
    self_ = self;
    peers_.set_self(self);
  }

 private:
  static constexpr std::uint32_t kNobody = UINT32_MAX;
  static constexpr std::uint32_t kFallback = UINT32_MAX - 1;  // stands for a connection while a fetched piece is written

  void learn(Connection& connection, std::uint32_t piece);
  void add_piece(MonotonicTime now, ConnectionId from, std::uint32_t piece, std::uint32_t count = 1);
  void ask_all(MonotonicTime now);
  void accept_offers(MonotonicTime now);
  void make_offers(MonotonicTime now);
  bool ask(MonotonicTime now, ConnectionId id, Connection& connection);
  Bitfield importable(MonotonicTime now, const Connection& far);
  std::uint64_t own_imports() const;
  void request(MonotonicTime now, ConnectionId id, Connection& connection, std::uint32_t piece, bool joins = false);
  void withdraw(ConnectionId id, Connection& connection, std::uint32_t piece);
  void spare_origin(MonotonicTime now, ConnectionId id, Connection& neighbour, std::uint32_t piece);
  void move_to_idle(MonotonicTime now, ConnectionId id, Connection& neighbour, std::uint32_t piece);
  void hurry(MonotonicTime now, std::uint32_t piece);
  void release(ConnectionId id, std::uint32_t piece);
  void drop(MonotonicTime now, ConnectionId id, Duration pause);
  void dial(MonotonicTime now);
  void watch_stall(MonotonicTime now);
  void watch_silence(MonotonicTime now);
  bool watch_trickle(MonotonicTime now, ConnectionId id, Connection& connection);
  bool take_away(ConnectionId id, Connection& connection);
  bool other_has(ConnectionId id, std::uint32_t piece) const;
  void close(MonotonicTime now, ConnectionId id, CloseReason reason, Duration pause);
  AnnounceTimer::State announce_state(MonotonicTime now) const;

  // First what an announced piece looks at, which most messages are.
  ByConnection<Connection> connections_;
  Bitfield have_;
  Bitfield needed_;
  std::vector<Action> actions_;
  std::uint32_t limit_each_ = 1;         // requests of one connection, when they were last counted
  bool dials_;
  bool verified_;
  bool has_met_origin_ = false;          // few hosts of a fleet have
  PieceChoice choice_;
  Options options_;
  PeerId self_;
  Rng rng_;
  KnownPeers peers_;
  Silence silence_;
  Stall stall_;
  std::vector<std::uint32_t> holder_;    // piece -> connection that it is asked of
  std::vector<std::uint32_t> receiver_;  // piece -> connection whose bytes are being written
  std::vector<std::size_t> order_;       // of ask_all, kept for its room
  std::vector<std::uint32_t> moved_;     // missing pieces, once for each time that hurry broke them off
  std::vector<std::uint32_t> to_relay_;  // pieces that the source gave to this host alone, and nobody has requested yet
  std::optional<Offers> offers_;         // of a source
  bool is_background_ = false;
  bool yields_ = false;                  // to earlier layers
  bool has_stalled_ = false;
  std::optional<MonotonicTime> abstains_since_;  // from importing its neighbours' pieces; reset by every piece
  bool imports_for_others_ = false;
  MonotonicTime requested_at_{};
  AnnounceTimer announces_;
  bool started_ = false;
  MonotonicTime next_tick_{};
  Stats stats_;
};

}  // namespace kraken::p2p::swarm
