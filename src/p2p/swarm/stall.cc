#include "src/p2p/swarm/stall.h"

#include <algorithm>

#include "src/base/backoff.h"

namespace kraken::p2p::swarm {

using namespace std::chrono_literals;

namespace {

constexpr Duration kDialAfter = 2s;
constexpr Duration kDialUnconnectedAfter = 300ms;
constexpr Duration kFetchAfter = 5s;
constexpr Duration kSpreadPerDownloader = 500ms;
constexpr Duration kSpreadMax = 40s;
constexpr Duration kTrickleMax = 60s;  // bytes that complete no piece count as progress for this long
constexpr Backoff kStallBackoff{1s, 16s};

Duration scaled(Duration duration, double factor) { return std::chrono::duration_cast<Duration>(duration * factor); }

}  // namespace

void Stall::Retry::postpone(MonotonicTime now, Rng& rng) {
  pause = kStallBackoff.next(pause);
  at = now + scaled(pause, 0.5 + rng.unit());
}

void Stall::reset(MonotonicTime now) {
  last_bytes_ = last_piece_ = now;
  dial_ = fetch_ = {};
}

Duration Stall::stalled_for(MonotonicTime now) const { return now - std::min(last_bytes_, last_piece_ + kTrickleMax); }

bool Stall::is_stalled(MonotonicTime now) const { return stalled_for(now) >= scaled(kDialAfter, 1 + rank_ / 2); }

bool Stall::should_dial(MonotonicTime now, bool is_unconnected) const {
  return now >= dial_.at && (is_unconnected ? stalled_for(now) >= kDialUnconnectedAfter : is_stalled(now));
}

bool Stall::should_fetch(MonotonicTime now, std::size_t downloaders, bool is_starved) const {
  if (is_fetching_ || now < fetch_.at) return false;
  const Duration spread = std::min(kSpreadPerDownloader * static_cast<Duration::rep>(downloaders + 1), kSpreadMax);
  return (is_supplier_ && is_starved) || stalled_for(now) >= kFetchAfter + scaled(spread, rank_);
}

void Stall::fetch_ended(MonotonicTime now, bool succeeded) {
  is_fetching_ = false;
  is_supplier_ = succeeded;
  if (succeeded) {
    fetch_ = {};
  } else {
    fetch_.postpone(now, rng_);
  }
}

}  // namespace kraken::p2p::swarm
