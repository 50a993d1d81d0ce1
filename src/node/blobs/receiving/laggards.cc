#include "src/node/blobs/receiving/laggards.h"

#include <algorithm>

namespace kraken::blobs {

Laggards::Outcome Laggards::judge(MonotonicTime began, MonotonicTime enough_at, MonotonicTime now) {
  constexpr Duration kLagMin = std::chrono::milliseconds(50);  // A busy machine causes less.
  return now - enough_at > std::max(kLagMin, (enough_at - began) / 2) ? Outcome::kLate : Outcome::kInTime;
}

void Laggards::copy_begins(const std::string& label) {
  const std::scoped_lock lock(mutex_);
  ++owners_[label].under_way;
}

void Laggards::copy_ended(const std::string& label, Outcome outcome, MonotonicTime began, MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  Owner& owner = owners_[label];
  if (outcome != Outcome::kLate) {
    owner.late = 0;
  } else if (began >= owner.late_at) {
    owner.late = std::min(owner.late + 1, kLateInARow);
    owner.late_at = now;
  }
  if (--owner.under_way == 0 && owner.late == 0) owners_.erase(label);
}

bool Laggards::contains(const std::string& label) const {
  const std::scoped_lock lock(mutex_);
  const auto found = owners_.find(label);
  return found != owners_.end() && found->second.late == kLateInARow && found->second.under_way <= kUnderWayMax;
}

}  // namespace kraken::blobs
