#include "http/flood_guard.h"

#include <algorithm>

namespace kraken::http {
namespace {

constexpr Duration kStallWindow = std::chrono::seconds(3);
constexpr Duration kHold = std::chrono::seconds(1);  // until the next request of the same pull
constexpr Duration kHoldMax = std::chrono::seconds(5);
constexpr int kFloodLead = 24;  // more than one image has layers

}  // namespace

void FloodGuard::stalled(MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  stalls_ = {stalls_[1], stalls_[2], now};
  if (now >= active_until_.load()) lead_ = 0;
  if (now - stalls_.front() < kStallWindow) active_until_ = now + kStallWindow + kHoldMax;
}

void FloodGuard::arrived(const std::string& user, bool is_queued, MonotonicTime now) {
  if (now >= active_until_.load() || user.empty()) return;
  const std::scoped_lock lock(mutex_);
  if (is_queued && now >= held_until_) {
    if (lead_ == 0) leader_ = user;
    lead_ = std::min(lead_ + (user == leader_ ? 1 : -1), 2 * kFloodLead);
  }
  if (lead_ < kFloodLead || user == leader_) return;
  if (now >= held_until_) {
    if (now - held_until_ < held_until_ - held_since_) return;  // the flood's turn
    held_since_ = now;
  }
  held_until_ = std::min(now + kHold, held_since_ + kHoldMax);
}

bool FloodGuard::holds(const std::string& user, MonotonicTime now) const {
  if (now >= active_until_.load()) return false;
  const std::scoped_lock lock(mutex_);
  return now < held_until_ && user == leader_;
}

}  // namespace kraken::http
