#include "src/node/liveness.h"

namespace kraken::node {

Liveness::Contact Liveness::contact(const std::string& label) {
  if (label == self_) return Contact::kAnswers;
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  if (now - looked_ >= kKeep) {
    contacts_.clear();
    for (const group::PeerStatus& peer : groups_.peers()) {
      const bool is_silent = peer.up && peer.heard > kSilence;
      contacts_[peer.label] = is_silent                      ? Contact::kSilent
                              : peer.up || !peer.way.empty() ? Contact::kAnswers
                                                             : Contact::kDown;
    }
    looked_ = now;
  }
  const auto it = contacts_.find(label);
  return it == contacts_.end() ? Contact::kDown : it->second;
}

Duration Liveness::silence(const std::string& label) const {
  for (const group::PeerStatus& peer : groups_.peers())
    if (peer.label == label) return peer.way.empty() ? peer.heard : Duration::zero();
  return Duration::max();
}

}  // namespace kraken::node
