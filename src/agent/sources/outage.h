#pragma once
// Turns to known peers when no node responds.
// Threads: any loop.

#include <variant>

#include "src/agent/cluster/cluster.h"
#include "src/agent/sources/small_blobs.h"

namespace kraken::agent {

/// The content of a small blob, or a download that has begun.
using Opened = std::variant<SmallBlobs::Bytes, std::shared_ptr<p2p::Download>>;

/// Runs `from_nodes`, which is cancelled if the nodes are silent and a peer offers the blob. kUnavailable: no peer
/// offers the blob either.
net::Task<Opened> or_from_peers(net::Task<Opened> from_nodes, Cluster& cluster, p2p::Scheduler& scheduler,
                                std::string ns, Digest digest);

}  // namespace kraken::agent
