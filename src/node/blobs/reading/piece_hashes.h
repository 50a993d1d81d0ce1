#pragma once
// The piece hashes of this node's own bytes: stored blobs, and uploads that are shared while they grow.
// Threads: any loop.

#include "src/node/blobs/reading/hash_feed.h"
#include "src/node/blobs/receiving/uploads.h"

namespace kraken::blobs {

class PieceHashes : public Component {
 public:
  PieceHashes(Resources& resources, Replicas& replicas) : Component(resources), replicas_(replicas) {}

  /// kNotFound: no file. A blob without valid midstates is hashed again, and appears to grow meanwhile.
  net::Task<TorrentInfo> of_stored(Digest digest, HashQuery query);

  struct Shared {
    std::shared_ptr<Session> session;
    std::shared_ptr<GrowingBlob> blob;
  };
  /// Makes this node the source of a swarm until the session ends. If it is already, returns the earlier session.
  /// REQUIRES: the session has its file, and hints for digest and size.
  Result<Shared> share(std::shared_ptr<Session> session, const Digest& swarm);
  /// Null: this node is not its source.
  std::shared_ptr<GrowingBlob> find(const Digest& swarm) const;

 private:
  net::Task<void> run_shared(Shared shared);
  net::Task<void> publish_growth(const Shared& shared);
  net::Task<void> run_rehash(MetaInfo metainfo, std::shared_ptr<HashFeed> feed);
  net::Task<void> rehash(const MetaInfo& metainfo, HashFeed& feed);

  Replicas& replicas_;
  mutable std::mutex mutex_;  // guards shared_
  std::map<Digest, Shared> shared_;
  net::SingleFlight<Digest, void, HashFeed> rehashing_{64};
};

}  // namespace kraken::blobs
