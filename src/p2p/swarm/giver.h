#pragma once
// Giver: in which order this host's peers get what they asked for, over all torrents. The piece being sent is finished;
// then comes one that a neighbour's client waits for, then the request of the neighbour with the smallest share of
// its blob, ties by age (swarm.md §4.7). A few uploads run at once; one whose socket takes nothing for a moment
// does not count. Pure. Threads: one owner.

#include <cstdint>
#include <vector>

#include "src/base/clock.h"
#include "src/p2p/swarm/options.h"

namespace kraken::p2p::swarm {

struct GiverOptions {
  std::uint32_t slots = 4;             // uploads under way that make progress
  std::uint32_t uploads_max = 64;      // under way at all
  std::uint32_t waiting_each_max = 16; // requests of one connection; a peer that sends more at once breaks the rules
  Duration expired_after = std::chrono::seconds(4);  // stock gives a request up after this, or more, and asks for others
  Duration blocked_after = std::chrono::milliseconds(20);
  /// Not at once: every request of a peer that fetches in order is awaited, and a few such would take all slots.
  Duration awaited_after = std::chrono::milliseconds(100);
};

struct Upload {
  ConnectionId connection;
  std::uint32_t piece = 0;
};

class Giver {
 public:
  explicit Giver(GiverOptions options = {}) : options_(options) {}

  /// False: too many wait for this connection that its peer can still be counting on; of those it has given up the oldest
  /// makes room. A request that waits already is not queued twice.
  bool requested(MonotonicTime now, ConnectionId connection, std::uint32_t piece, double share);
  void cancelled(ConnectionId connection, std::uint32_t piece);
  void share_changed(ConnectionId connection, double share);
  /// This is the first piece that the peer lacks. Nothing happens unless it has asked for it.
  void awaited(ConnectionId connection, std::uint32_t piece);
  void disconnected(ConnectionId connection);
  void progress(MonotonicTime now, ConnectionId connection);
  void finished(ConnectionId connection);

  /// What to start now; each connection sends one piece at a time.
  std::vector<Upload> take(MonotonicTime now);
  /// When an upload that still makes progress may have become blocked, so that `take` might start another; max() if
  /// nothing waits for that.
  MonotonicTime next_tick(MonotonicTime now) const;
  /// As Swarm::prefetch.
  void prefetch() const {
    for (const Waiting& one : waiting_) __builtin_prefetch(&one);
  }
  std::size_t waiting() const { return waiting_.size(); }
  std::size_t under_way() const { return sending_.size(); }

 private:
  struct Waiting {
    ConnectionId connection;
    std::uint32_t piece;
    float share;
    bool awaited;
    MonotonicTime asked;  // last
  };
  struct Sending {
    ConnectionId connection;
    MonotonicTime progress;  // the last
  };
  /// end() if all that waits is for connections that are busy.
  std::vector<Waiting>::iterator next(MonotonicTime now);

  std::vector<Waiting> waiting_;  // by age
  std::vector<Sending> sending_;
  GiverOptions options_;
};

}  // namespace kraken::p2p::swarm
