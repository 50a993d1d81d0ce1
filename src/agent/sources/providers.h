#pragma once
// The places that an agent gets a blob from, and their order: memory, the cache, a running download, one request to a
// node, the swarm, and known peers while no node responds. The caller has checked that the repository has the blob.
// Threads: any loop.

#include <optional>
#include <span>
#include <string>

#include "src/agent/sources/image_lookup.h"
#include "src/agent/sources/outage.h"
#include "src/base/metrics.h"

namespace kraken::agent {

/// The blob that providers are asked for, and what they have found out about it.
struct BlobRequest {
  std::string ns;
  Digest digest;
  p2p::Medium medium = p2p::Medium::kAny;
  /// A blob with this limit is expected to be small, like a manifest, and is requested without asking for its size.
  std::optional<std::uint64_t> bytes_max = {};
  std::optional<TorrentInfo> info = {};  // from the lookup of its image, or from a node
  bool is_described = false;             // `info` is set, and no node will be asked for it again
};

class Providers {
 public:
  /// All of these outlive the providers.
  struct Deps {
    Storage& storage;
    p2p::Scheduler& scheduler;
    Cluster& cluster;
    NamedBlobs& named;
    SmallBlobs& small;
    ImageLookup& images;
  };

  /// Blobs of up to `direct_max` bytes come straight from a node.
  Providers(Deps deps, std::uint64_t direct_max) : deps_(deps), direct_max_(direct_max) {}

  /// Whether any blobs come straight from nodes.
  bool goes_direct() const { return direct_max_ > 0 && deps_.cluster.knows_origins(); }

  /// Tries every provider. With `patience`, it waits that long for a download to complete, unless the disk has no room
  /// for the blob. kNotFound: the cluster has no such blob.
  net::Task<content::SourcePtr> open(BlobRequest request, std::optional<Duration> patience = {});

  // The steps of `open`. The request outlives their tasks.
  /// Returns a source of what this host has whole, or else nothing.
  net::Task<OpenedBlob> open_here(BlobRequest& request);
  /// Begins to fetch the blob.
  net::Task<OpenedBlob> open_elsewhere(BlobRequest& request);
  net::Task<content::SourcePtr> source_of(OpenedBlob opened, std::optional<Duration> patience);

 private:
  /// Opens the blob in one place. An empty result passes to the next provider, and an error ends the search.
  using Provider = net::Task<OpenedBlob> (Providers::*)(BlobRequest&);

  net::Task<OpenedBlob> first_of(std::span<const Provider> providers, BlobRequest& request);
  net::Task<OpenedBlob> from_memory(BlobRequest& request);
  net::Task<OpenedBlob> from_cache(BlobRequest& request);
  net::Task<OpenedBlob> from_node_without_metainfo(BlobRequest& request);
  net::Task<OpenedBlob> from_running_download(BlobRequest& request);
  net::Task<OpenedBlob> from_node(BlobRequest& request);
  net::Task<OpenedBlob> from_swarm(BlobRequest& request);
  /// Runs beside other providers, so it shares no request with them.
  net::Task<OpenedBlob> from_known_peers(std::string ns, Digest digest);

  /// Sets `request.info`, by asking a node if necessary.
  net::Task<> describe(BlobRequest& request);
  bool needs_description(const BlobRequest& request) const;
  /// REQUIRES: `request.info` is set.
  bool is_small(const BlobRequest& request) const;

  const Deps deps_;
  const std::uint64_t direct_max_;
  metrics::Counter& passed_total_ = metrics::counter(
      "kr_agent_passed_through_total",
      "Blobs that the agent streamed to a client without caching them, because the disk was full or slow");
};

}  // namespace kraken::agent
