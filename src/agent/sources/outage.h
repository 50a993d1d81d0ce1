#pragma once
// Chooses between two ways to open a blob, of which the second needs no node. Threads: any loop.

#include <memory>

#include "src/agent/cluster/cluster.h"
#include "src/p2p/download.h"
#include "src/registry/content/source.h"

namespace kraken::agent {

/// A provider sets one of the two, or neither if it does not have the blob.
struct OpenedBlob {
  content::SourcePtr source = nullptr;  // of a whole blob
  std::shared_ptr<p2p::Download> download = nullptr;
};

/// Runs `through_nodes`. If the nodes fall silent or are unavailable, it also runs `without_nodes`, whose download
/// then cancels and replaces the first. kUnavailable: neither has the blob.
net::Task<OpenedBlob> or_during_outage(Cluster& cluster, net::Task<OpenedBlob> through_nodes,
                                       net::Task<OpenedBlob> without_nodes);

}  // namespace kraken::agent
