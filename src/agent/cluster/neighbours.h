#pragma once
// The tracker as the swarm sees it, by way of the cluster: only addresses that a neighbour can dial pass, in both
// directions, and a repository's name only where the cluster asks who comes or the blob is growing. Threads: any loop.

#include "src/agent/access/peer_access.h"
#include "src/agent/cluster/seeding.h"
#include "src/p2p/announcer.h"

namespace kraken::agent {

class Neighbours final : public p2p::Announcer {
 public:
  Neighbours(p2p::Announcer& cluster, const PeerAccess& access, Seeding& seeding)
      : cluster_(cluster), access_(access), seeding_(seeding) {}

  /// kUnavailable while `self` has no address: this host has no way to the cluster yet. A complete blob is left to
  /// Seeding.
  net::Task<p2p::AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) override;
  net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) override {
    return cluster_.describe(std::move(ns), digest, query);
  }
  net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                              std::size_t attempt) override {
    return cluster_.part(std::move(ns), digest, offset, bytes, attempt);
  }

 private:
  p2p::Announcer& cluster_;
  const PeerAccess& access_;
  Seeding& seeding_;
};

}  // namespace kraken::agent
