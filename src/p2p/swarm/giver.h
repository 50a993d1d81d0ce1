#pragma once
// Giver: in which order this host's peers get what they asked for. Torrents share the link equally, by bytes. Within one, the piece that
// a neighbour's client waits for comes first, then the request of the neighbour with the smallest share of the blob, ties by age. A few
// uploads run at once; one whose socket takes nothing for a moment does not count. No short piece starts while the uplink is full (uplink.h).
// Pure. Threads: one owner.

#include <boost/container/flat_map.hpp>
#include <cstdint>
#include <vector>

#include "src/base/clock.h"
#include "src/p2p/swarm/options.h"
#include "src/p2p/swarm/uplink.h"

namespace kraken::p2p::swarm {

struct GiverOptions {
  std::uint32_t slots = 4;             // uploads under way that make progress
  std::uint32_t uploads_max = 64;      // under way at all
  std::uint32_t waiting_each_max = kRequestsMax; // requests of one connection; a peer that sends more at once breaks the rules
  Duration expired_after = std::chrono::seconds(4);  // stock gives a request up after this, or more, and asks for others
  /// Blobs with longer pieces have so many that early forwarding gains little, and it matters more that a slow host shows as one.
  std::uint32_t paced_below = 1 << 20;
  Duration blocked_after = std::chrono::milliseconds(20);
  /// Not at once: every request of a peer that fetches in order is awaited, and a few such would take all slots.
  Duration awaited_after = std::chrono::milliseconds(100);
  Duration yields_max = std::chrono::seconds(2);  // a common piece to rare ones
};

struct Upload {
  ConnectionId connection;
  std::uint32_t piece = 0;
  std::uint32_t count = 1;  // adjacent pieces
};

class Giver {
 public:
  explicit Giver(GiverOptions options = {}) : options_(options) {}

  /// False: too many wait for this connection that its peer can still be counting on; of those it has given up the oldest
  /// makes room. A request that waits already is not queued twice. `torrent` is any number that tells torrents apart.
  /// Scarce pieces go first: hosts that started early can get theirs from few peers, and late ones from many.
  /// `joins`: it may be sent together with the piece before it.
  bool requested(MonotonicTime now, ConnectionId connection, std::uint32_t piece, double share, std::uint64_t bytes = 0, std::size_t torrent = 0,
                 Scarcity scarcity = Scarcity::kCommon, bool joins = false);
  void cancelled(ConnectionId connection, std::uint32_t piece);
  void share_changed(ConnectionId connection, double share);
  /// This is the first piece that the peer lacks. Nothing happens unless it has asked for it.
  void awaited(ConnectionId connection, std::uint32_t piece);
  void disconnected(ConnectionId connection);
  void progress(MonotonicTime now, ConnectionId connection);
  void finished(ConnectionId connection);

  /// What to start now; each connection sends one piece at a time. `backlog`: bytes of earlier uploads that wait for
  /// this host's uplink, not for their receivers.
  std::vector<Upload> take(MonotonicTime now, std::uint64_t backlog = 0);
  /// When `take` might start another upload because the backlog has drained or an upload is blocked; max() if nothing
  /// waits for that.
  MonotonicTime next_tick(MonotonicTime now) const;
  /// As Swarm::prefetch.
  void prefetch() const {
    for (const Waiting& one : waiting_) __builtin_prefetch(&one);
  }
  bool has_request(ConnectionId connection) const { return std::ranges::count(waiting_, connection, &Waiting::connection) > 0; }
  std::size_t waiting() const { return waiting_.size(); }
  std::size_t under_way() const { return sending_.size(); }

 private:
  struct Waiting {
    ConnectionId connection;
    std::uint32_t piece;
    std::uint32_t bytes;
    float share;
    bool awaited;
    bool joins;
    Scarcity scarcity;
    MonotonicTime asked;  // last
    std::size_t torrent;
  };
  struct Sending {
    ConnectionId connection;
    MonotonicTime progress;  // the last
  };
  /// end() if all that waits is for connections that are busy.
  std::vector<Waiting>::iterator next(MonotonicTime now);
  std::uint64_t lead_of(std::size_t torrent) const;
  /// Removes the request and those that join it, and returns them as one.
  Waiting take_run(std::vector<Waiting>::iterator first, std::uint32_t& count);
  void charge(const Waiting& request);

  std::vector<Waiting> waiting_;  // by age
  std::vector<Sending> sending_;
  boost::container::flat_map<std::size_t, std::uint64_t> leads_;  // bytes by which a torrent is ahead of the one served last
  Uplink uplink_;
  bool is_backlogged_ = false;
  GiverOptions options_;
};

}  // namespace kraken::p2p::swarm
