#pragma once
// AnnounceTimer: when a download asks the tracker for more peers. Hosts that start later dial this one, so a download
// that makes progress only has to keep its record alive. Pure. Threads: one owner.

#include <algorithm>

#include "src/p2p/swarm/options.h"

namespace kraken::p2p::swarm {

class AnnounceTimer {
 public:
  enum class State : std::uint8_t {
    kIsolated,  // few connections, none of them useful, and no node left to try
    kStalled,
    kFewPeers,
    kHealthy,
  };

  bool is_due(MonotonicTime now, State state) const {
    return !is_pending_ && now - ended_at_ >= pause(state) * jitter_;
  }
  void began() { is_pending_ = true; }
  /// `interval` is the tracker's, or zero. `random` is from 0 to 1.
  void ended(MonotonicTime now, bool found_new_peers, Duration interval, double random) {
    is_pending_ = false;
    ended_at_ = now;
    jitter_ = 0.75 + random / 2;
    backoff_ = found_new_peers ? 1 : std::min(2 * backoff_, kBackoffMax);
    if (interval > Duration::zero() && interval <= kKeepAlive) interval_ = interval;
  }

 private:
  static constexpr Duration kSoon = 250ms;
  static constexpr Duration kKeepAlive = 60s;  // a tracker keeps a downloader for two minutes
  static constexpr int kBackoffMax = 256;

  Duration pause(State state) const {
    if (state == State::kIsolated) return std::min(kSoon * backoff_, interval_);
    if (state == State::kStalled) return interval_;
    return state == State::kFewPeers ? std::min(interval_ * backoff_, kKeepAlive) : kKeepAlive;
  }

  Duration interval_ = 3s;
  MonotonicTime ended_at_{};
  double jitter_ = 1;
  int backoff_ = 1;
  bool is_pending_ = false;
};

}  // namespace kraken::p2p::swarm
