#pragma once
// A peer's zone stands in its id, as its client does in BitTorrent's: so it passes through every tracker and every
// handshake as they are, stock's too (docs/design/peer-protocol.md). Pure. Threads: any.

#include <string_view>

#include "src/core/peer.h"

namespace kraken::p2p::swarm {

/// The id of that peer in this zone, in whose name case means nothing; "": the id as it is.
PeerId in_zone(const PeerId& id, std::string_view zone);
/// Both have a zone, and not the same.
bool are_apart(const PeerId& one, const PeerId& other);

}  // namespace kraken::p2p::swarm
