#include "src/node/liveness.h"

namespace kraken::node {

Liveness::Seen Liveness::seen(const std::string& label) {
  if (label == self_) return Seen::kAnswers;
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  if (now - looked_ >= kKeep) {
    seen_.clear();
    for (const group::PeerStatus& peer : groups_.peers()) {
      const bool is_silent = peer.up && peer.heard > kSilence;
      seen_[peer.label] = is_silent ? Seen::kSilent : peer.up || !peer.way.empty() ? Seen::kAnswers : Seen::kDown;
    }
    looked_ = now;
  }
  const auto it = seen_.find(label);
  return it == seen_.end() ? Seen::kDown : it->second;
}

Duration Liveness::silence(const std::string& label) const {
  for (const group::PeerStatus& peer : groups_.peers())
    if (peer.label == label) return peer.way.empty() ? peer.heard : Duration::zero();
  return Duration::max();
}

}  // namespace kraken::node
