#pragma once
// Where an agent's answers come from: its cache, a holder (small blobs, and what the disk has no room for), or the swarm.
// Implements what the registry's handlers need; pull only. Threads: any loop.

#include <memory>
#include <optional>
#include <string>

#include "src/agent/blob_stream.h"
#include "src/agent/cluster.h"
#include "src/agent/image_lookup.h"
#include "src/agent/manifest_names.h"
#include "src/agent/named_blobs.h"
#include "src/agent/pass_through.h"
#include "src/agent/pull_log.h"
#include "src/agent/small_blobs.h"
#include "src/agent/storage.h"
#include "src/agent/tag_lookup.h"
#include "src/base/metrics.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"
#include "src/registry/registry.h"

namespace kraken::agent {

class Blobs final : public registry::BlobReader, public registry::Manifests, public registry::Tags {
 public:
  Blobs(Storage& storage, p2p::Scheduler& scheduler, Cluster& cluster, TagLookup& tags, NamedBlobs& named, std::uint64_t direct_max, net::Executor executor)
      : storage_(storage), scheduler_(scheduler), cluster_(cluster), tags_(tags), named_(named), direct_max_(direct_max), scope_(std::move(executor)) {}
  /// Not on a loop; before what was passed goes. What clients were just given has a moment to reach the disk.
  void stop() { scope_.stop_and_wait(std::chrono::seconds(1)); }

  /// Starts fetching what is not here. kNotFound: the cluster has no such blob.
  net::Task<OpenBlob> open_blob(std::string ns, Digest digest);
  /// The same, and once the cluster has all of it.
  net::Task<OpenBlob> open_whole(std::string ns, Digest digest);
  /// A blob that came before its metainfo: kept when that is known too, which is soon. `file` may be null.
  void keep(std::string ns, Digest digest, std::shared_ptr<Incoming> file);
  /// From a holder to the client, without being kept. kDiskFull where no holders are known.
  net::Task<OpenBlob> pass_through(std::string ns, Digest digest);
  /// Whether the blob is given by that name at all, as NamedBlobs has it. The functions below that are the registry's see to it themselves.
  net::Task<void> check_name(std::string ns, Digest digest) { return named_.check(std::move(ns), digest); }
  /// Waits until all of it is here, unless the disk has no room for it; a blob that came out wrong is fetched once more.
  net::Task<std::unique_ptr<registry::BlobSource>> fetch(std::string ns, Digest digest, Duration patience = std::chrono::hours(24));
  /// Waits until the blob is verified and in the cache. kDiskFull if it does not fit.
  net::Task<void> cache(std::string ns, Digest digest);
  /// After neighbours gave nothing of it for a while: kUnavailable if nodes answer, and have it no more.
  net::Task<void> check_holders(std::string ns, Digest digest);
  Storage& storage() { return storage_; }
  const PullLog& pulls() const { return pulls_; }
  Cluster& cluster() { return cluster_; }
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
  static constexpr std::uint64_t kPassingBytesMax = 64u << 20;

  /// Whether small blobs come straight from nodes.
  bool goes_direct() const { return direct_max_ > 0 && cluster_.knows_origins(); }
  net::Task<registry::ManifestContent> content_of(Repository repository, TagLookup::Found found, bool tagged);
  /// What this host has whole, or is about to.
  net::Task<std::optional<OpenBlob>> open_here(Digest digest);
  /// What the cluster is still getting. kPending: it has to be whole first.
  net::Task<OpenBlob> open_coming(std::string ns, Digest digest);
  /// What that repository has.
  net::Task<OpenBlob> open_named(std::string ns, Digest digest);
  /// What is being pushed to it.
  net::Task<OpenBlob> open_arriving(std::string ns, Digest digest);
  net::Task<OpenBlob> open_answer(Digest digest, http::ClientResponse response);
  net::Task<void> keep_now(std::string ns, Digest digest, std::shared_ptr<Incoming> file);
  net::Task<std::string> read_all(std::unique_ptr<registry::BlobSource> source, std::uint64_t bytes_max);

  Storage& storage_;
  p2p::Scheduler& scheduler_;
  Cluster& cluster_;
  TagLookup& tags_;
  NamedBlobs& named_;
  std::uint64_t direct_max_;
  PassingMemory passing_{kPassingBytesMax};
  metrics::Counter& passed_total_ =
      metrics::counter("kr_agent_passed_through_total", "Blobs that the agent streamed to a client without caching them, for lack of disk space");
  PullLog pulls_;
  SmallBlobs small_{storage_, cluster_, scope_};
  ImageLookup images_{storage_, cluster_, small_, named_, scope_};
  ManifestNames names_{cluster_, tags_};
  net::Scope scope_;
};

}  // namespace kraken::agent
