#pragma once
// The blobs and manifests of an agent's content::Store. They come from memory, the cache, a single request to a node for a small
// blob, a download (src/p2p/scheduler.h) or, without nodes, from known peers. Threads: any loop.

#include <memory>
#include <optional>
#include <string>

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
#include "src/registry/content/failover.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

class Blobs final : public content::Blobs, public content::Manifests, public registry::Tags {
 public:
  Blobs(Storage& storage, p2p::Scheduler& scheduler, Cluster& cluster, Neighbours& neighbours, TagLookup& tags, NamedBlobs& named, std::uint64_t direct_max, net::Executor executor)
      : storage_(storage), scheduler_(scheduler), cluster_(cluster), neighbours_(neighbours), tags_(tags), named_(named), direct_max_(direct_max), scope_(std::move(executor)) {}
  /// Not on a loop; before what was passed goes. What clients were just given has a moment to reach the disk.
  void stop() { scope_.stop_and_wait(std::chrono::seconds(1)); }

  /// Waits until the blob is verified and in the cache. kDiskFull if it does not fit.
  net::Task<void> cache(content::Checked blob);
  Storage& storage() { return storage_; }
  const PullLog& pulls() const { return pulls_; }
  /// Cache, swarm and disk.
  net::Task<void> remove_blob(Digest digest);

  // content::Blobs
  net::Task<std::uint64_t> stat(content::Checked blob) override;
  net::Task<content::SourcePtr> open(content::Checked blob, content::ReadOptions options) override;
  net::Task<std::string> read(content::Checked blob, std::uint64_t bytes_max) override;
  // registry::Tags
  net::Task<registry::Page> list(Repository repository, std::string after, std::size_t count) override;
  net::Task<registry::Page> catalog(std::string after, std::size_t count) override;

 private:
  net::Task<registry::ManifestContent> get(content::Permit permit, registry::Reference reference) override;
  net::Task<registry::ManifestContent> get_stale(content::Permit permit, TagName tag) override;
  net::Task<registry::ManifestContent> get_upstream(content::Permit permit, TagName tag) override;
  net::Task<std::string> read_named(std::string ns, Digest digest, std::uint64_t bytes_max);
  /// Waits until all of it is here, unless the disk has no room for it; a blob that came out wrong is fetched once more.
  net::Task<content::SourcePtr> fetch(std::string ns, Digest digest, Duration patience = std::chrono::hours(24));
  net::Task<void> fetch_ahead(std::string ns, Digest digest);
  /// Whether small blobs come straight from nodes.
  bool goes_direct() const { return direct_max_ > 0 && cluster_.knows_origins(); }
  net::Task<registry::ManifestContent> find_manifest(content::Permit permit, registry::Reference reference);
  net::Task<registry::ManifestContent> content_of(Repository repository, TagLookup::Found found, bool tagged);
  /// What this host has whole, or is about to; else null.
  net::Task<content::SourcePtr> open_here(Digest digest);
  /// Starts fetching what is not here. kNotFound: the cluster has no such blob. With `patience`, waits so long until a download is complete.
  net::Task<content::SourcePtr> open_blob(std::string ns, Digest digest, p2p::Medium medium = p2p::Medium::kAny, std::optional<Duration> patience = {});
  net::Task<Opened> open_with_nodes(std::string ns, Digest digest, std::optional<TorrentInfo> info, p2p::Medium medium);
  net::Task<Opened> open_manifest(std::string ns, Digest digest, std::uint64_t bytes_max);
  net::Task<content::SourcePtr> source_of(Opened opened, std::optional<Duration> patience);
  /// Adds failover, for which the name is checked again.
  content::SourcePtr stream_of(std::string ns, Digest digest, content::SourcePtr source);
  net::Task<content::SourcePtr> open_named(std::string ns, Digest digest, p2p::Medium medium);
  /// A provider for the rest of a blob whose source has failed.
  net::Task<content::SourcePtr> reopen(std::string ns, Digest digest, bool is_last, const content::Attempt& attempt);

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
