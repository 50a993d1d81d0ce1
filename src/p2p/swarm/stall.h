#pragma once
// Stall: decides when a download that makes no progress turns to the nodes. It first dials one; if that does not help,
// it fetches pieces over HTTP, one at a time, until a seeder delivers again. Delays are random and grow, so that a
// fleet does not arrive all at once. Pure. Threads: one owner.

#include <cstddef>

#include "src/base/clock.h"
#include "src/base/rng.h"

namespace kraken::p2p::swarm {

class Stall {
 public:
  explicit Stall(std::uint64_t seed) : rng_(seed), rank_(rng_.unit()) {}

  /// The download began, or a peer delivered a whole piece.
  void reset(MonotonicTime now);
  /// A peer sent part of a piece.
  void bytes_arrived(MonotonicTime now) { last_bytes_ = now; }

  bool is_stalled(MonotonicTime now) const;
  /// `is_unconnected`: no peer has answered, so there is less to wait for.
  bool should_dial(MonotonicTime now, bool is_unconnected) const;
  void dialed(MonotonicTime now) { dial_.postpone(now, rng_); }

  /// `downloaders`: other hosts known to want the blob. The more there are, the wider their first fetches are spread:
  /// one that fetches supplies the rest, and goes on whenever its peers have nothing new (`is_starved`).
  bool should_fetch(MonotonicTime now, std::size_t downloaders, bool is_starved) const;
  void seeder_delivered() { is_supplier_ = false; }
  void fetch_began() { is_fetching_ = true; }
  void fetch_ended(MonotonicTime now, bool succeeded);
  Duration stalled_for(MonotonicTime now) const;

 private:
  struct Retry {
    MonotonicTime at{};
    Duration pause{};
    void postpone(MonotonicTime now, Rng& rng);
  };

  Rng rng_;
  double rank_;  // this host's place in the spread, from 0 to 1
  MonotonicTime last_bytes_{};
  MonotonicTime last_piece_{};
  Retry dial_;
  Retry fetch_;
  bool is_fetching_ = false;
  bool is_supplier_ = false;
};

}  // namespace kraken::p2p::swarm
