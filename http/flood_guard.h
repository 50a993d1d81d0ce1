#pragma once
// Divides time between a user who floods a process and everybody else.
//
// Taking turns is not enough under a CPU quota: the flood uses up each period, and every step of another user's request
// waits for the next. So while the process stalls, other users' requests hold the flood back, for at most half the
// time. Threads: any. It takes no lock unless the process stalls.

#include <array>
#include <atomic>
#include <mutex>
#include <string>

#include "src/base/clock.h"

namespace kraken::http {

class FloodGuard {
 public:
  /// A loop has waited for CPU time.
  void stalled(MonotonicTime now);
  /// `is_queued`: the request has to wait. An empty user, as of a handshake, neither holds nor is held.
  void arrived(const std::string& user, bool is_queued, MonotonicTime now);
  bool holds(const std::string& user, MonotonicTime now) const;

 private:
  std::atomic<MonotonicTime> active_until_{};
  mutable std::mutex mutex_;               // guards the rest
  std::array<MonotonicTime, 3> stalls_{};  // oldest first
  std::string leader_;
  int lead_ = 0;  // by how many its queued requests outnumber all others
  MonotonicTime held_since_{}, held_until_{};
};

}  // namespace kraken::http
