#pragma once
// Where an agent's answers come from: its cache, a single request to a node for a small blob, or a download (src/p2p/scheduler.h).
// Implements what the registry's handlers need; pull only. Threads: any loop.

#include <memory>
#include <optional>
#include <string>

#include "src/agent/sources/blob_stream.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/sources/image_lookup.h"
#include "src/agent/names/manifest_names.h"
#include "src/agent/names/named_blobs.h"
#include "src/agent/sources/outage.h"
#include "src/agent/sources/pull_log.h"
#include "src/agent/sources/small_blobs.h"
#include "src/agent/cache/storage.h"
#include "src/agent/names/tag_lookup.h"
#include "src/base/metrics.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"
#include "src/registry/registry.h"

namespace kraken::agent {

class Blobs final : public registry::BlobReader, public registry::Manifests, public registry::Tags {
 public:
  Blobs(Storage& storage, p2p::Scheduler& scheduler, Cluster& cluster, Neighbours& neighbours, TagLookup& tags, NamedBlobs& named, std::uint64_t direct_max, net::Executor executor)
      : storage_(storage), scheduler_(scheduler), cluster_(cluster), neighbours_(neighbours), tags_(tags), named_(named), direct_max_(direct_max), scope_(std::move(executor)) {}
  /// Not on a loop; before what was passed goes. What clients were just given has a moment to reach the disk.
  void stop() { scope_.stop_and_wait(std::chrono::seconds(1)); }

  /// Whether the blob is given by that name at all, as NamedBlobs has it. The functions below that are the registry's see to it themselves.
  net::Task<void> check_name(std::string ns, Digest digest) { return named_.check(std::move(ns), digest); }
  /// Waits until all of it is here, unless the disk has no room for it; a blob that came out wrong is fetched once more.
  net::Task<std::unique_ptr<registry::BlobSource>> fetch(std::string ns, Digest digest, Duration patience = std::chrono::hours(24));
  /// Waits until the blob is verified and in the cache. kDiskFull if it does not fit.
  net::Task<void> cache(std::string ns, Digest digest);
  Storage& storage() { return storage_; }
  const PullLog& pulls() const { return pulls_; }
  /// Cache, swarm and disk.
  net::Task<void> remove_blob(Digest digest);

  // registry::BlobReader
  net::Task<std::uint64_t> stat(Repository repository, Digest digest) override;
  net::Task<std::unique_ptr<registry::BlobSource>> open(Repository repository, Digest digest) override;
  net::Task<std::string> read(Repository repository, Digest digest, std::uint64_t bytes_max) override;
  // registry::Manifests
  net::Task<registry::ManifestContent> get(Repository repository, registry::Reference reference) override;
  net::Task<registry::ManifestContent> get_stale(Repository repository, TagName tag) override;
  net::Task<registry::PutOutcome> put(registry::ManifestPut put) override;
  net::Task<registry::RemoveOutcome> remove(Repository repository, registry::Reference reference,
                                            registry::Precondition precondition, RequestInfo request) override;
  // registry::Tags
  net::Task<registry::Page> list(Repository repository, std::string after, std::size_t count) override;
  net::Task<registry::Page> catalog(std::string after, std::size_t count) override;

 private:
  /// Whether small blobs come straight from nodes.
  bool goes_direct() const { return direct_max_ > 0 && cluster_.knows_origins(); }
  net::Task<registry::ManifestContent> find_manifest(Repository repository, registry::Reference reference);
  net::Task<registry::ManifestContent> content_of(Repository repository, TagLookup::Found found, bool tagged);
  /// What this host has whole, or is about to; else null.
  net::Task<SourcePtr> open_here(Digest digest);
  /// Starts fetching what is not here. kNotFound: the cluster has no such blob. With `patience`, waits so long until a download is complete.
  net::Task<SourcePtr> open_blob(std::string ns, Digest digest, p2p::Medium medium = p2p::Medium::kAny, std::optional<Duration> patience = {});
  net::Task<Opened> open_with_nodes(std::string ns, Digest digest, std::optional<TorrentInfo> info, p2p::Medium medium);
  net::Task<Opened> open_manifest(std::string ns, Digest digest, std::uint64_t bytes_max);
  net::Task<SourcePtr> source_of(Opened opened, std::optional<Duration> patience);
  /// Adds failover, for which the name is checked again.
  SourcePtr stream_of(std::string ns, Digest digest, SourcePtr source);
  net::Task<SourcePtr> open_named(std::string ns, Digest digest, p2p::Medium medium);
  net::Task<std::string> read_all(std::unique_ptr<registry::BlobSource> source, std::uint64_t bytes_max);

  Storage& storage_;
  p2p::Scheduler& scheduler_;
  Cluster& cluster_;
  Neighbours& neighbours_;
  TagLookup& tags_;
  NamedBlobs& named_;
  std::uint64_t direct_max_;
  metrics::Counter& passed_total_ =
      metrics::counter("kr_agent_passed_through_total", "Blobs that the agent streamed to a client without caching them, because the disk was full or slow");
  PullLog pulls_;
  SmallBlobs small_{storage_, scheduler_, scope_};
  ImageLookup images_{storage_, cluster_, neighbours_, small_, named_, scope_};
  ManifestNames names_{cluster_, named_};
  net::Scope scope_;
};

}  // namespace kraken::agent
