#pragma once
// The tracker's interfaces over the cluster: who holds a blob, and its metainfo.
// Threads: any. What is passed to the constructors outlives them.

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "src/base/ttl_cache.h"
#include "src/registry/content/store.h"
#include "src/node/metadata/client.h"
#include "src/core/ring/current.h"
#include "src/node/tracker/routes.h"

namespace kraken::blobs {
class Service;
}

namespace kraken::tracker {

/// Holders as this node's replica knows them (no quorum is asked), the healthy ones, in ring order; where it knows
/// none, the digest's healthy owners. Remembered for `keep`.
class ClusterHolders final : public HolderDirectory {
 public:
  struct Options {
    std::size_t max_replica = 3;
    Duration keep = std::chrono::seconds(2);
    Duration read_deadline = std::chrono::milliseconds(500);
    std::size_t zones_max = 8192;
  };
  /// `addresses`: of the P2P listeners; peer ids are of the address, as stock's addr_hash has them. `ring` outlives it.
  ClusterHolders(Options options, const ring::CurrentRing& ring, ring::Addresses addresses, metadata::Client& metadata,
                 std::function<bool(const std::string& label)> healthy, const Clock& clock = system_clock());
  net::Task<std::vector<PeerInfo>> holders(Digest digest) override;
  std::vector<PeerInfo> of_growing(const std::vector<std::string>& labels) const override;
  bool is_in_zone(const PeerInfo& holder, Zone zone) const override;
  /// Whether that is a change.
  bool set_zone(const std::string& label, Zone zone);

 private:
  struct Known {
    std::vector<std::string> labels;  // of the record's holders, or of owners; whoever is up
    MonotonicTime until{};
    auto owned() const { return std::tie(labels); }
  };
  std::vector<PeerInfo> peers_of(const std::vector<std::string>& labels) const;

  const Options options_;
  const ring::CurrentRing& ring_;
  const ring::Addresses addresses_;
  metadata::Client& metadata_;
  const std::function<bool(const std::string& label)> healthy_;
  const Clock& clock_;
  TtlCache<std::shared_ptr<const Known>> known_{CacheKind::kHolders};
  mutable std::mutex mutex_;  // guards zones_
  std::unordered_map<PeerId, Zone> zones_;
};

/// Metainfo from the blob service, with its infohash and JSON kept.
class ClusterMetaInfo final : public MetaInfoSource {
 public:
  ClusterMetaInfo(blobs::Service& blobs, const content::Store& store);
  net::Task<std::shared_ptr<const CachedMetaInfo>> metainfo(content::Permit permit, Digest digest) override;
  net::Task<Described> describe(content::Permit permit, Digest digest, HashQuery query) override;
  net::Task<Blob> at_hand(content::Permit permit, Digest digest, std::uint64_t content_max, bool with_hashes) override;

 private:
  net::Task<std::shared_ptr<const CachedMetaInfo>> known_metainfo(content::Checked blob);

  blobs::Service& blobs_;
  const content::Store& store_;
  TtlCache<std::shared_ptr<const CachedMetaInfo>> known_{CacheKind::kTrackerMetaInfo};
};

}  // namespace kraken::tracker
