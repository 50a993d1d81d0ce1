#include "src/node/peers/liveness.h"

#include <algorithm>

namespace kraken::peers {

Liveness::Contact Liveness::contact_of(const group::PeerStatus& peer) {
  if (!peer.up) return peer.way.empty() ? Contact::kDown : Contact::kWell;
  if (peer.heard > kSilence) return Contact::kSilent;
  return peer.aside_for >= kSickAfter ? Contact::kSick : Contact::kWell;
}

void Liveness::look() {
  contacts_.clear();
  for (const group::PeerStatus& peer : groups_.peers()) contacts_[peer.label] = contact_of(peer);
  contacts_[self_] = groups_.disk().aside_for >= kSickAfter ? Contact::kSick : Contact::kWell;
  const auto well = std::ranges::count_if(contacts_, [](const auto& one) { return one.second == Contact::kWell; });
  if (2 * well > std::ssize(contacts_)) return;
  for (auto& [label, state] : contacts_)
    if (state == Contact::kSick) state = Contact::kWell;
}

Liveness::Contact Liveness::contact(const std::string& label) {
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  if (now - looked_ >= kKeep) {
    look();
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

}  // namespace kraken::peers
