#include "src/p2p/swarm/known_peers.h"

#include <algorithm>
#include <utility>

#include "src/core/zone.h"

namespace kraken::p2p::swarm {

namespace {

constexpr std::size_t kKnownMax = 512;
/// Where pauses are turned off, a peer still is not dialled twice in a moment.
constexpr Duration kRetry = 100ms;
/// A swarm's first agents cannot know whether a fleet follows, so they begin with one holder.
constexpr std::ptrdiff_t kFirstAgents = 4;
constexpr Duration kFurtherHoldersAfter = 50ms;

}  // namespace

std::vector<Blacklisted> KnownPeers::blacklist(MonotonicTime now) const {
  std::vector<Blacklisted> all;
  for (const auto& [id, known] : known_)
    if (known.not_before > now) all.push_back({id, known.not_before - now});
  return all;
}

Turn KnownPeers::turn(const Options& options) const {
  Turn turn{.place = 0, .of = 1};
  for (const auto& [id, known] : known_) {
    if (known.info.origin || known.info.complete || known.failures > 0) continue;
    if (++turn.of > options.connections_max) return {};
    if (id < self_) ++turn.place;
  }
  return turn;
}

bool KnownPeers::learn(MonotonicTime now, const std::vector<PeerInfo>& peers) {
  bool news = false;
  const bool is_among_first = std::ranges::count(peers, false, &PeerInfo::origin) < kFirstAgents;
  bool has_holder = false;
  if (known_.size() + peers.size() > kKnownMax)
    std::erase_if(known_, [&](const auto& entry) {
      return !entry.second.dialing && !entry.second.connected && entry.second.not_before <= now;
    });
  for (const PeerInfo& peer : peers) {
    if (peer.peer_id == self_ || banned(peer.peer_id)) continue;
    if (known_.size() >= kKnownMax && !known_.contains(peer.peer_id)) continue;
    auto [entry, added] = known_.try_emplace(peer.peer_id);
    Known& known = entry->second;
    // A peer that restarted elsewhere keeps nothing of its old address's failures.
    if (!added && (known.info.ip != peer.ip || known.info.port != peer.port)) known.not_before = {};
    const bool is_complete = peer.complete || (known.connected && known.info.complete);
    known.info = peer;
    known.info.complete = is_complete;
    if (is_among_first && peer.origin && peer.complete && std::exchange(has_holder, true) && added)
      known.first_dial = now + kFurtherHoldersAfter;
    news |= added;
  }
  return news;
}

void KnownPeers::prefer(const std::vector<PeerInfo>& peers) {
  for (const PeerInfo& peer : peers) {
    if (!known_.contains(peer.peer_id) && (peer.peer_id == self_ || known_.size() >= kKnownMax)) continue;
    Known& known = known_[peer.peer_id];
    if (known.info.port == 0) known.info = peer;
    known.is_preferred = true;
  }
}

bool KnownPeers::dials_own_zone() const {
  return dialing_ > 0 && std::ranges::any_of(known_, [this](const auto& entry) {
           return entry.second.dialing && entry.second.failures == 0 && !entry.second.info.origin &&
                  !are_apart(self_, entry.first);
         });
}

std::vector<PeerInfo> KnownPeers::choose(MonotonicTime now, const Options& options, std::size_t count, bool lonely,
                                         Rng& rng) {
  std::vector<Known*> candidates;
  for (auto& [id, known] : known_) {
    if (known.dialing || known.connected || now < known.first_dial || banned(id)) continue;
    if (known.not_before <= now || (lonely && known.paused_at + options.lonely_pause <= now))
      candidates.push_back(&known);
  }
  for (std::size_t i = candidates.size(); i > 1; --i) std::swap(candidates[i - 1], candidates[rng.below(i)]);
  // Nodes keep their places, so that their share of the connections stays the same.
  for (auto next = candidates.begin(), one = next; one != candidates.end(); ++one) {
    if (!(*one)->is_preferred || (*one)->info.origin || (*one)->failures > 0) continue;
    while ((*next)->info.origin) ++next;
    std::iter_swap(next++, one);
  }
  prefer_own_zone(candidates, options);
  if (candidates.size() > count) candidates.resize(count);
  std::vector<PeerInfo> chosen;
  for (Known* known : candidates) chosen.push_back(begin_dial(*known));
  return chosen;
}

std::optional<PeerInfo> KnownPeers::choose_node() {
  Known* best = nullptr;
  for (auto& [id, known] : known_) {
    if (!known.info.origin || !known.info.complete || banned(id)) continue;
    if (known.dialing || known.connected) return std::nullopt;
    if (best == nullptr || known.paused_at < best->paused_at) best = &known;
  }
  if (best == nullptr) return std::nullopt;
  return begin_dial(*best);
}

void KnownPeers::forget_nodes() {
  for (auto& [id, known] : known_)
    if (known.info.origin && known.dialing) dial_ended(known);
  std::erase_if(known_, [](const auto& entry) { return entry.second.info.origin; });
}

bool KnownPeers::knows_node() const {
  return std::ranges::any_of(known_,
                             [](const auto& entry) { return entry.second.info.origin && entry.second.failures == 0; });
}

std::size_t KnownPeers::downloaders() const {
  const auto downloads = [](const auto& entry) { return !entry.second.info.origin && !entry.second.info.complete; };
  return static_cast<std::size_t>(std::ranges::count_if(known_, downloads));
}

std::size_t KnownPeers::reachable_downloaders() const {
  return static_cast<std::size_t>(std::ranges::count_if(known_, [](const auto& entry) {
    const Known& known = entry.second;
    return !known.info.origin && !known.info.complete && known.failures == 0;
  }));
}

PeerInfo KnownPeers::begin_dial(Known& known) {
  known.dialing = true;
  known.dialed_leecher = !known.info.complete && !known.info.origin;
  ++dialing_;
  if (known.dialed_leecher) ++dialing_leechers_;
  return known.info;
}

/// Of other zones only as many are left as this host is to have, and those come first: without them a zone would get
/// nothing but from the nodes. They are more while its own zone has too few to exchange with.
void KnownPeers::prefer_own_zone(std::vector<Known*>& candidates, const Options& options) const {
  const auto is_near = [this](const Known* known) { return !are_apart(self_, known->info.peer_id); };
  std::vector<Known*> others;
  std::ranges::remove_copy_if(candidates, std::back_inserter(others), is_near);
  if (others.empty()) return;
  std::erase_if(candidates, std::not_fn(is_near));
  std::ptrdiff_t near = std::ssize(candidates);
  std::ptrdiff_t far = 0;
  for (const auto& [id, known] : known_)
    if (known.dialing || known.connected) ++(is_near(&known) ? near : far);
  const std::ptrdiff_t wanted = std::max<std::ptrdiff_t>(options.far_links, options.dial_until / 2 - near);
  const std::ptrdiff_t more = std::clamp<std::ptrdiff_t>(wanted - far, 0, std::ssize(others));
  candidates.insert(candidates.begin(), others.begin(), others.begin() + more);
}

void KnownPeers::dial_ended(Known& known) {
  known.dialing = false;
  --dialing_;
  if (known.dialed_leecher) --dialing_leechers_;
}

void KnownPeers::pause(MonotonicTime now, const Options& options, Known& known, Duration duration) {
  known.paused_at = now;
  known.not_before = now + (options.pauses ? duration : kRetry);
}

bool KnownPeers::dial_failed(MonotonicTime now, const Options& options, const PeerId& peer, Duration duration) {
  const auto found = known_.find(peer);
  if (found == known_.end() || !found->second.dialing) return false;
  dial_ended(found->second);
  ++found->second.failures;
  pause(now, options, found->second, duration);
  return true;
}

void KnownPeers::dial_answered(const PeerId& peer) {
  const auto found = known_.find(peer);
  if (found == known_.end() || !found->second.dialing) return;
  dial_ended(found->second);
}

void KnownPeers::connected(const PeerInfo& peer, bool outgoing) {
  Known& known = known_[peer.peer_id];
  if (outgoing || known.info.ip.empty()) known.info = peer;
  known.connected = true;
  known.failures = 0;
}

Duration KnownPeers::ended(const Options& options, const PeerId& peer) {
  Known& known = known_[peer];
  const Duration backoff = options.refused_pause * (1U << std::min(known.failures, 5U));
  ++known.failures;
  return std::min(backoff, options.failed_pause);
}

void KnownPeers::dropped(MonotonicTime now, const Options& options, const PeerId& peer, Duration duration) {
  const auto found = known_.find(peer);
  if (found == known_.end()) return;
  found->second.connected = false;
  // An inbound peer's port is its own affair: only a handout says where it can be dialled.
  if (found->second.info.port == 0) {
    known_.erase(found);
  } else if (duration > Duration::zero()) {
    pause(now, options, found->second, duration);
  }
}

}  // namespace kraken::p2p::swarm
