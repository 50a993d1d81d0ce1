#include "src/node/tracker/handout.h"

#include <algorithm>
#include <utility>

namespace kraken::tracker {

namespace {

constexpr std::size_t kSwarmEstablished = 100;  // complete agents from which on ours need no holder
constexpr std::size_t kPeersFew = 4;
constexpr std::size_t kHolderServes = 4;  // agents that are sent to a holder before the next one's turn
constexpr Duration kRepeatedAfter = std::chrono::milliseconds(150);
constexpr Duration kHolderTurn = std::chrono::seconds(2);

/// A small swarm gets all, since one may be slower than a host. Later agents get one at a time, so that few copies
/// leave the holders.
void choose_holders(std::vector<PeerInfo>& holders, const Handout& handout) {
  // The recorded seeders may all be gone, so an agent that asks again gets a holder in any case.
  if (handout.complete_known >= kSwarmEstablished && handout.peers_known >= kPeersFew &&
      handout.asker_age < kRepeatedAfter) {
    holders.clear();
  } else if (holders.size() > 1 && handout.peers_known >= kPeersFew) {
    const auto turn = static_cast<std::size_t>(std::max<std::int64_t>(handout.asker_age / kHolderTurn, 0)) +
                      handout.peers_known / kHolderServes;
    std::swap(holders[0], holders[turn % holders.size()]);
    holders.resize(1);
  }
}

}  // namespace

std::size_t sample_size(Zone asker, std::size_t limit) { return asker.is_known() ? 3 * limit : limit; }

void keep_near(std::vector<PeerInfo>& agents, Zone asker, std::size_t limit) {
  if (agents.size() <= limit) return;
  const auto far =
      std::ranges::partition(agents, [&](const PeerInfo& one) { return !are_apart(asker, Zone::of(one.peer_id)); });
  agents.erase(
      std::min(far.begin(), agents.begin() + static_cast<std::ptrdiff_t>(limit - std::min(limit / 4, far.size()))),
      far.begin());
  agents.resize(limit);
}

std::vector<PeerInfo> peers_for_ours(Handout handout, std::vector<PeerInfo> holders,
                                     const std::function<bool(const PeerInfo&)>& is_near) {
  // An agent that asks again may have failed to reach the near one.
  if (is_near && handout.asker_age < kHolderTurn && std::ranges::any_of(holders, is_near))
    std::erase_if(holders, std::not_fn(is_near));
  choose_holders(holders, handout);
  holders.append_range(handout.peers);
  return holders;
}

std::vector<PeerInfo> peers_for_stock(Handout handout, std::vector<PeerInfo> holders, Policy policy) {
  auto& agents = handout.peers;
  // Completeness: complete agents before the holders, the others behind.
  const auto middle =
      policy == Policy::kCompleteness ? std::ranges::partition(agents, &PeerInfo::complete).begin() : agents.begin();
  holders.insert(holders.begin(), agents.begin(), middle);
  holders.insert(holders.end(), middle, agents.end());
  return holders;
}

}  // namespace kraken::tracker
