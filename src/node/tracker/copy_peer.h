#pragma once
// A node as a downloader of blobs that another owner is fetching. It dials only the other nodes; agents dial it.
// Threads: any loop. The references outlive it.

#include "src/node/blobs/reading/describer.h"
#include "src/node/blobs/service.h"
#include "src/node/tracker/routes.h"
#include "src/p2p/scheduler.h"
#include "src/registry/content/store.h"

namespace kraken::tracker {

class CopyPeer final : public p2p::Announcer {
 public:
  CopyPeer(blobs::Service& blobs, const content::Store& store, HolderDirectory& holders)
      : blobs_(blobs), store_(store), holders_(holders) {}

  /// For blobs::JoinSwarm.
  net::Task<std::unique_ptr<blobs::SwarmReader>> join(p2p::Scheduler& scheduler, std::string name, Digest digest);

  net::Task<p2p::AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) override;
  net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) override {
    return blobs_.describer.describe(std::move(ns), digest, query);
  }
  net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes,
                              std::size_t attempt) override;

 private:
  blobs::Service& blobs_;
  const content::Store& store_;
  HolderDirectory& holders_;
};

}  // namespace kraken::tracker
