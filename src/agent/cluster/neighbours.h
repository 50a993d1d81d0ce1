#pragma once
// The tracker as the swarm sees it, by way of the cluster: only addresses that a neighbour can dial pass, in both
// directions, and a repository's name only where the cluster asks who comes or the blob is growing. Threads: any loop.

#include "src/agent/access/outage_access.h"
#include "src/agent/access/peer_access.h"
#include "src/agent/cluster/image_announces.h"
#include "src/agent/cluster/seeding.h"
#include "src/net/scope.h"
#include "src/p2p/announcer.h"

namespace kraken::agent {

class Neighbours final : public p2p::Announcer {
 public:
  Neighbours(Cluster& cluster, const PeerAccess& access, OutageAccess& outage, Seeding& seeding)
      : cluster_(cluster), access_(access), outage_(outage), seeding_(seeding) {}

  /// This host as peers see it.
  void set_self(PeerInfo self);
  /// The response replaces the first announce of each layer.
  void announce_image(net::Scope& scope, std::string ns, Digest image, std::vector<Digest> layers);

  /// kUnavailable while `self` has no address: this host has no way to the cluster yet. A complete blob is left to
  /// Seeding.
  net::Task<p2p::AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) override;
  net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) override {
    return cluster_.describe(std::move(ns), digest, query);
  }
  net::Task<void> follow(std::string ns, Digest digest, std::uint32_t known, TakeUpdate take) override {
    return cluster_.follow(std::move(ns), digest, known, std::move(take));
  }
  net::Task<std::string> blob(std::string ns, Digest digest, std::uint64_t bytes_max) override {
    return cluster_.blob(std::move(ns), digest, bytes_max);
  }
  net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                              std::size_t attempt) override {
    return cluster_.part(std::move(ns), digest, offset, bytes, attempt);
  }
  std::string outage_capability(const std::string& ns) override { return outage_.capability(ns); }
  net::Task<bool> honours_outage_capability(std::string repository, Digest digest) override {
    return outage_.honours(std::move(repository), digest);
  }

 private:
  Cluster& cluster_;
  const PeerAccess& access_;
  OutageAccess& outage_;
  Seeding& seeding_;
  ImageAnnounces images_{cluster_};
  std::mutex mutex_;
  PeerInfo self_;
};

}  // namespace kraken::agent
