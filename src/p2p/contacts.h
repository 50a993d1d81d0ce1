#pragma once
// Contacts: what a host keeps of its peers from one blob to the next. That is a bounded list of the agents it has met,
// and the connections it has dialled that carry no blob now. Threads: the scheduler's loop.

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "src/net/event.h"
#include "src/p2p/wire.h"

namespace kraken::p2p {

/// The end of one blob on a connection. Each direction is free for the next blob once its Release has passed.
struct Drain {
  net::Latch written{1};
  net::Latch read{1};
};

class Contacts {
 public:
  /// How long connections stay idle. The accepting side waits longer, so that it is the dialler who closes.
  static constexpr Duration kIdleMax = std::chrono::seconds(60);
  /// The few that were used last stay idle for longer, so that the next pull needs no TLS handshakes.
  static constexpr Duration kFewIdleMax = std::chrono::minutes(30);

  struct Idle {
    PeerInfo peer;
    std::shared_ptr<Wire> wire;
    std::shared_ptr<Drain> drain = nullptr;  // null: no blob has to end first
    std::uint64_t bytes_in_transit = 0;      // the request window that the last blob reached
    MonotonicTime since{};
  };
  void keep(MonotonicTime now, Idle idle);
  /// The connection that was used last, whose congestion window is probably the widest.
  std::optional<Idle> take(const PeerInfo& peer);
  void close_idle(MonotonicTime now);
  void close_all();

  /// A handshake about a blob of `ns` was exchanged with this peer. Nodes are not listed.
  void met(MonotonicTime now, PeerInfo peer, std::string ns);
  /// It has become unreachable. Dialling it would hold a connection slot until the timeout, so that is skipped for a
  /// while.
  void lost(MonotonicTime now, const PeerId& peer);
  bool is_lost(MonotonicTime now, const PeerId& peer) const;
  std::vector<PeerInfo> agents() const;
  /// Those that probably pull the same image as this host.
  std::vector<PeerInfo> recent_agents(MonotonicTime now, const std::string& ns) const;

 private:
  struct Agent {
    PeerInfo peer;
    std::string ns;
    MonotonicTime met_at;
    MonotonicTime lost_until{};
  };
  std::deque<Idle> idle_;     // newest first
  std::deque<Agent> agents_;  // newest first
};

}  // namespace kraken::p2p
