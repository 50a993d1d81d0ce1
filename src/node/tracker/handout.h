#pragma once
// Which peers an announce is answered with: agents that PeerIndex drew, and of the holders as many as the swarm needs.
// Pure. Threads: any.

#include <functional>
#include <string_view>
#include <vector>

#include "src/base/error.h"
#include "src/core/peer.h"
#include "src/core/zone.h"
#include "src/node/tracker/peer_index.h"

namespace kraken::tracker {

/// stock's peerhandoutpolicy.priority.
enum class Policy : std::uint8_t { kDefault, kCompleteness };

/// How many agents to draw for `keep_near`, so that enough of them are in the asker's zone.
std::size_t sample_size(Zone asker, std::size_t limit);
/// Cuts a sample down to `limit`. The asker's zone comes first, but a few from others stay.
void keep_near(std::vector<PeerInfo>& agents, Zone asker, std::size_t limit);

/// For our agents. `holders`: the nodes that have the blob, best first; without the one that asks.
std::vector<PeerInfo> peers_for_ours(Handout handout, std::vector<PeerInfo> holders,
                                     const std::function<bool(const PeerInfo&)>& is_near = {});
/// For stock's: all holders, in the order of its policy.
std::vector<PeerInfo> peers_for_stock(Handout handout, std::vector<PeerInfo> holders, Policy policy);

}  // namespace kraken::tracker
