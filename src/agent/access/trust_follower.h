#pragma once
// Keeps an agent's copy of the cluster's revocations and node labels, by which it judges nodes, peers and capabilities.
// Threads: one loop.

#include <filesystem>
#include <string>

#include "src/agent/access/peer_access.h"
#include "src/agent/cluster/cluster.h"
#include "src/base/rng.h"
#include "src/net/file_pool.h"
#include "src/net/trust.h"
#include "src/net/workers.h"
#include "src/registry/auth/trust_list.h"

namespace kraken::agent {

class TrustFollower {
 public:
  /// Applies the copy in `file`. References outlive it. Blocks.
  TrustFollower(net::Trust& trust, Cluster& cluster, net::FilePool& pool, std::filesystem::path file);

  /// The worker that polls the nodes while the cluster has access control.
  net::Worker worker(const PeerAccess& peer_access);

 private:
  void apply(access::TrustUpdate update);
  /// Applies a node's response, and saves the result. Returns whether more changes follow. Blocks.
  Result<bool> take(const std::string& response, bool is_whole);
  net::Task<void> poll();
  net::Task<void> poll_if_needed(const PeerAccess& peer_access);

  net::Trust& trust_;
  Cluster& cluster_;
  net::FilePool& pool_;
  const std::filesystem::path file_;
  std::optional<access::TrustList> applied_;
  std::size_t polls_ = random_seed();  // selects the node: a revoked one would not report itself
};

}  // namespace kraken::agent
