#pragma once
// KnownPeers: whom this host has heard of for a torrent, whom of them to dial, and who is kept away for how long. At
// most 512 are remembered. Pure. Threads: one owner.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/base/rng.h"
#include "src/core/peer.h"
#include "src/p2p/swarm/options.h"

namespace kraken::p2p::swarm {

/// Who is kept away, and for how long still; for /x/blacklist.
struct Blacklisted {
  PeerId peer;
  Duration remaining;
};

class KnownPeers {
 public:
  explicit KnownPeers(PeerId self) : self_(self) {}

  /// This host has another id from now on.
  void set_self(PeerId self) { self_ = self; }
  /// Never connected to, for this torrent.
  void ban(const PeerId& peer) { banned_.insert(peer); }
  bool banned(const PeerId& peer) const { return banned_.contains(peer); }
  std::vector<Blacklisted> blacklist(MonotonicTime now) const;

  /// What the tracker said. Whether anybody of it is new.
  bool learn(MonotonicTime now, const std::vector<PeerInfo>& peers);
  /// Adds agents that are dialled before others.
  void prefer(const std::vector<PeerInfo>& peers);
  /// Up to `count` that may be dialled now, by chance; they count as being dialled from now on. `lonely`: nobody useful
  /// is connected, so those that failed are tried again sooner.
  std::vector<PeerInfo> choose(MonotonicTime now, const Options& options, std::size_t count, bool lonely, Rng& rng);
  /// The node that failed longest ago, whatever its pause; none while one is connected or being dialled.
  std::optional<PeerInfo> choose_node();
  bool knows_node() const;
  /// Whether an agent that is not in another zone is being dialled.
  bool dials_own_zone() const;
  /// REQUIRES: none is connected.
  void forget_nodes();
  /// Agents that were last reported as incomplete.
  std::size_t downloaders() const;
  /// Without those whose last connection failed: trackers still list hosts that have left.
  std::size_t reachable_downloaders() const;
  std::size_t dialing() const { return dialing_; }
  /// Of these, agents that were not complete when the tracker named them.
  std::size_t dialing_leechers() const { return dialing_leechers_; }
  Turn turn(const Options& options) const;

  /// A dial came to nothing; false: nobody was dialling this peer.
  bool dial_failed(MonotonicTime now, const Options& options, const PeerId& peer, Duration pause);
  /// It answered, whether it is kept or not.
  void dial_answered(const PeerId& peer);
  void connected(const PeerInfo& peer, bool outgoing);
  /// It has every piece, which the tracker learns only later.
  void completed(const PeerId& peer) { known_[peer].info.complete = true; }
  /// A connection that was not closed by this host has ended: how long to leave its peer alone, longer each time.
  Duration ended(const Options& options, const PeerId& peer);
  /// The connection to it is no more; zero: it may be dialled at once.
  void dropped(MonotonicTime now, const Options& options, const PeerId& peer, Duration pause);

 private:
  struct Known {
    PeerInfo info;
    bool dialing = false;
    bool dialed_leecher = false;
    bool connected = false;
    bool is_preferred = false;
    std::uint32_t failures = 0;
    MonotonicTime paused_at{};
    MonotonicTime not_before{};
    MonotonicTime first_dial{};
  };
  void prefer_own_zone(std::vector<Known*>& candidates, const Options& options) const;
  PeerInfo begin_dial(Known& known);
  void dial_ended(Known& known);
  static void pause(MonotonicTime now, const Options& options, Known& known, Duration duration);

  PeerId self_;
  std::map<PeerId, Known> known_;
  std::set<PeerId> banned_;
  std::size_t dialing_ = 0;
  std::size_t dialing_leechers_ = 0;
};

}  // namespace kraken::p2p::swarm
