#pragma once
// Offers: whom the only source of a growing blob tells about each piece. Its link may have room for just one copy, so a
// new piece is offered to one peer, who passes it on. A second later it is published to all who still lack it.
// BitTorrent calls this super-seeding. Pure. Threads: one owner.

#include <deque>
#include <vector>

#include "src/p2p/swarm/connection.h"

namespace kraken::p2p::swarm {

class Offers {
 public:
  struct Notice {
    ConnectionId connection;
    std::uint32_t piece;
  };
  /// What to announce now. The source has the first `available` pieces.
  std::vector<Notice> step(MonotonicTime now, std::uint32_t available, ByConnection<Connection>& connections);
  /// Whether this is the first request for an unpublished piece.
  bool requested(MonotonicTime now, ConnectionId id, std::uint32_t piece);
  void sent(MonotonicTime now, std::uint32_t piece);
  /// So many pieces, from the first on, are shown to every peer.
  std::uint32_t published() const { return published_; }

 private:
  enum class State : std::uint8_t { kOffered, kRequested, kSent };
  struct Offer {
    State state = State::kOffered;
    ConnectionId to;
    MonotonicTime since{};
    int attempts = 0;
  };
  Offer* find(std::uint32_t piece);
  /// The connection with the fewest open offers, in turn among equals.
  ConnectionId choose(MonotonicTime now, const ByConnection<Connection>& connections);

  std::uint32_t published_ = 0;
  std::deque<Offer> offers_;         // of the pieces from `published_` on
  std::vector<std::uint32_t> open_;  // those that were neither sent nor given up
  std::size_t turn_ = 0;
};

}  // namespace kraken::p2p::swarm
