#include "src/p2p/contacts.h"

#include <algorithm>

namespace kraken::p2p {
namespace {

constexpr std::size_t kIdleConnectionsMax = 64;
constexpr std::size_t kFewConnections = 16;
constexpr std::size_t kAgentsMax = 64;
constexpr Duration kLostFor = std::chrono::seconds(15);

}  // namespace

void Contacts::keep(MonotonicTime now, Idle idle) {
  idle.since = now;
  idle_.push_front(std::move(idle));
  if (idle_.size() <= kIdleConnectionsMax) return;
  idle_.back().wire->close();
  idle_.pop_back();
}

std::optional<Contacts::Idle> Contacts::take(const PeerInfo& peer) {
  const auto found = std::ranges::find_if(idle_, [&](const Idle& one) {
    return one.peer.peer_id == peer.peer_id && one.peer.ip == peer.ip && one.peer.port == peer.port &&
           one.peer.origin == peer.origin;
  });
  if (found == idle_.end()) return std::nullopt;
  Idle taken = std::move(*found);
  idle_.erase(found);
  return taken;
}

void Contacts::close_idle(MonotonicTime now) {
  while (!idle_.empty() && now - idle_.back().since > (idle_.size() > kFewConnections ? kIdleMax : kFewIdleMax)) {
    idle_.back().wire->close();
    idle_.pop_back();
  }
}

void Contacts::close_all() {
  for (const Idle& idle : std::exchange(idle_, {})) idle.wire->close();
}

void Contacts::met(MonotonicTime now, PeerInfo peer, std::string ns) {
  if (peer.origin || peer.ip.empty()) return;
  std::erase_if(agents_, [&](const Agent& one) {
    return one.peer.peer_id == peer.peer_id || (one.peer.ip == peer.ip && one.peer.port == peer.port);
  });
  peer.complete = false;
  agents_.push_front({std::move(peer), std::move(ns), now});
  if (agents_.size() > kAgentsMax) agents_.pop_back();
}

void Contacts::lost(MonotonicTime now, const PeerId& peer) {
  for (Agent& agent : agents_)
    if (agent.peer.peer_id == peer) agent.lost_until = now + kLostFor;
}

bool Contacts::is_lost(MonotonicTime now, const PeerId& peer) const {
  return std::ranges::any_of(agents_,
                             [&](const Agent& one) { return now < one.lost_until && one.peer.peer_id == peer; });
}

std::vector<PeerInfo> Contacts::agents() const {
  std::vector<PeerInfo> all;
  all.reserve(agents_.size());
  for (const Agent& agent : agents_) all.push_back(agent.peer);
  return all;
}

std::vector<PeerInfo> Contacts::recent_agents(MonotonicTime now, const std::string& ns) const {
  std::vector<PeerInfo> recent;
  for (const Agent& agent : agents_)
    if (agent.ns == ns && now - agent.met_at < kIdleMax) recent.push_back(agent.peer);
  return recent;
}

}  // namespace kraken::p2p
