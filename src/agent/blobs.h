#pragma once
// The blobs and manifests of an agent's content::Store. It checks that a repository has a blob, asks the providers
// (sources/providers.h) for it, and asks them again if a source fails. Threads: any loop.

#include <memory>
#include <optional>
#include <string>

#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/names/manifest_names.h"
#include "src/agent/names/named_blobs.h"
#include "src/agent/names/tag_lookup.h"
#include "src/agent/sources/image_lookup.h"
#include "src/agent/sources/providers.h"
#include "src/agent/sources/pull_log.h"
#include "src/agent/sources/small_blobs.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"
#include "src/registry/content/failover.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

class Blobs final : public content::Blobs, public content::Manifests, public registry::Tags {
 public:
  Blobs(Storage& storage, p2p::Scheduler& scheduler, Cluster& cluster, Neighbours& neighbours, TagLookup& tags,
        NamedBlobs& named, std::uint64_t direct_max, net::Executor executor)
      : storage_(storage),
        scheduler_(scheduler),
        cluster_(cluster),
        neighbours_(neighbours),
        tags_(tags),
        named_(named),
        direct_max_(direct_max),
        scope_(std::move(executor)) {}
  /// Gives the blobs that clients have just received a moment to reach the disk. Call it off the loops, before the
  /// constructor's arguments are destroyed.
  void stop() { scope_.stop_and_wait(std::chrono::seconds(1)); }

  /// Waits until the blob is verified and in the cache. kDiskFull if it does not fit.
  net::Task<void> cache(content::Checked blob);
  Storage& storage() { return storage_; }
  const PullLog& pulls() const { return pulls_; }
  /// Removes the blob from the cache and the swarm.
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
  /// Waits until the whole blob is here, unless the disk has no room for it. After a recoverable failure, it tries once
  /// more.
  net::Task<content::SourcePtr> fetch(std::string ns, Digest digest, Duration patience = std::chrono::hours(24));
  net::Task<void> fetch_ahead(std::string ns, Digest digest);
  net::Task<registry::ManifestContent> find_manifest(content::Permit permit, registry::Reference reference);
  net::Task<registry::ManifestContent> content_of(Repository repository, TagLookup::Found found, bool tagged);
  /// Opens the blob if the repository has it, or is receiving it.
  net::Task<content::SourcePtr> open_named(BlobRequest request);
  /// Returns a source that continues through `reopen` if `source` fails.
  content::SourcePtr with_failover(std::string ns, Digest digest, content::SourcePtr source);
  /// Decides whether a read goes on after a failure, and whether it should avoid the disk. It checks the name again.
  net::Task<content::SourcePtr> reopen(std::string ns, Digest digest, const content::Attempt& attempt);

  Storage& storage_;
  p2p::Scheduler& scheduler_;
  Cluster& cluster_;
  Neighbours& neighbours_;
  TagLookup& tags_;
  NamedBlobs& named_;
  std::uint64_t direct_max_;
  PullLog pulls_;
  SmallBlobs small_{storage_, scheduler_, scope_};
  ImageLookup images_{storage_, cluster_, neighbours_, small_, named_, scope_};
  Providers providers_{{storage_, scheduler_, cluster_, named_, small_, images_}, direct_max_};
  ManifestNames names_{cluster_, named_};
  net::Scope scope_;
};

}  // namespace kraken::agent
