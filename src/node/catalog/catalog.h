#pragma once
// The tags and manifests of the cluster, with all their rules. The OCI API, Uber Kraken's API and the administrative
// routes only translate HTTP into these calls. README.md lists the rules, and who skips which.
//
// Errors are those of metadata::Client, and the ones named at each call.
// Threads: any loop. What the constructor is given outlives the catalog.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/ttl_cache.h"
#include "src/node/catalog/policy.h"
#include "src/node/catalog/push.h"
#include "src/node/metadata/tag_history.h"

namespace kraken::backend {
class Backends;
}
namespace kraken::metadata {
class Available;
}
namespace kraken::net {
class Workers;
}

namespace kraken::catalog {

using content::Consistency;

class BackendImporter;
class BackendNames;
class UpstreamLists;

/// Returns a blob as the repository reads it, even a blocked one. kNotFound. kTooLarge: it cannot be a manifest.
using ManifestReader = std::function<net::Task<std::string>(Repository, Digest)>;

/// Where the bytes of manifests are.
struct Bodies {
  ManifestReader read = {};                // empty: none is found
  registry::BlobWriter* writer = nullptr;  // needed for ManifestPush::sent
};

struct BackendAccess {
  const backend::Backends& backends;
  /// Puts a blob on the nodes. kNotFound: no backend has it for this repository.
  std::function<net::Task<>(Repository, Digest)> fetch_blob;
  net::Workers& workers;
  net::Executor executor;  // on which imports run
  Duration upstream_ttl{};
  /// Has another node resolve a tag at an upstream that this one cannot use. kNotFound is the upstream's.
  std::function<net::Task<Digest>(QualifiedTag)> ask_other_nodes = {};
};

struct TagRead {
  std::optional<registry::TagValue> value;  // none: no such tag
  std::optional<content::Staleness> stale;  // none: linearizable, and confirmed by its upstream
};

struct TagNames : registry::Page {
  bool is_repository_known = false;  // to the cluster; a backend may have tags of it all the same
};

class Catalog {
 public:
  explicit Catalog(metadata::Client& client, Bodies bodies = {}, Policy policy = {},
                   std::optional<BackendAccess> access = std::nullopt);
  ~Catalog();
  Catalog(const Catalog&) = delete;
  Catalog& operator=(const Catalog&) = delete;

  // Reads (reads.cc, referrers.cc). They include what only a backend has. That a stale replica lacks something proves
  // nothing, so they then read again strictly.

  /// A caller that chooses kStale or kWithoutQuorum itself may get a stale absence.
  net::Task<TagRead> tag(QualifiedTag name, Consistency consistency = Consistency::kConfigured);
  /// kNotFound. Only content::Store may serve the result, because blocks are not checked here.
  net::Task<content::ManifestContent> manifest(Repository repository, content::Reference reference,
                                               Consistency consistency = Consistency::kConfigured);
  /// Lists at most `count` names after `after`. For lists, kStale is the same as kWithoutQuorum.
  net::Task<TagNames> tags(Repository repository, std::string after, std::size_t count,
                           Consistency consistency = Consistency::kConfigured);
  net::Task<registry::Page> repositories(std::string after, std::size_t count,
                                         Consistency consistency = Consistency::kConfigured);
  /// Merges the rows of the subject's referrers with what clients have listed under its fallback tag.
  net::Task<registry::ReferrersPage> referrers(Repository repository, DigestName subject,
                                               std::optional<DigestName> behind);
  /// kNotFound: the tag neither exists nor has a history.
  net::Task<metadata::TagHistory> history(QualifiedTag name);
  /// Whether the cluster is known to lack what a backend may have.
  net::Task<bool> is_absent_locally(Repository repository, content::Reference reference);

  // Linearizable reads of what the cluster itself has. They ask no backend.
  net::Task<metadata::TagsPage> stored_tags(Repository repository, std::string after, std::uint32_t limit) const;
  net::Task<metadata::RepositoriesPage> stored_repositories(std::string after, std::uint32_t limit) const {
    return metadata_.tags.list_repositories(std::move(after), limit);
  }
  net::Task<ManifestFound> stored_manifest(Repository repository, Digest digest) const {
    return metadata_.manifests.get(std::move(repository), digest);
  }
  net::Task<state::ReferrersAnswer> stored_referrers(Repository repository, Digest subject) const {
    return metadata_.manifests.list_referrers(std::move(repository), subject, std::nullopt);
  }
  net::Task<std::string> read_body(Repository repository, Digest digest) const;

  // Writes (writes.cc). A failed condition is a value, which carries the winner. kDenied: a rule forbids the write.

  /// kInvalidArgument: a limit is exceeded, or an unread blob or what an index lists is no manifest. kNotFound: the
  /// cluster lacks an unread blob.
  net::Task<Written> put(ManifestPush push);
  /// With write-through, waits until the backend has the push's tags. It returns a warning for the client, or an empty
  /// text. `put` does this itself unless the push skips it.
  net::Task<std::string> await_backend(const ManifestPush& push);
  /// Deletes a tag or a manifest under a client's condition. kNotFound.
  net::Task<registry::RemoveOutcome> remove(Repository repository, content::Reference reference,
                                            registry::Precondition precondition, RequestInfo request);
  /// kNotFound.
  net::Task<Written> delete_tag(Repository repository, TagName tag, Expectation expect = {}, RequestInfo request = {});
  /// Deletes the manifest and its tags, and returns their number. kNotFound. kConflict: an index lists it. With
  /// `releases`, an index under a quota takes along the manifests that only it lists.
  net::Task<std::uint32_t> delete_manifest(Repository repository, Digest manifest, RequestInfo request = {},
                                           bool releases = true);
  /// Returns false if a tag names the manifest, an index lists it, or its subject exists.
  net::Task<bool> delete_unneeded(Repository repository, Digest manifest, bool releases = true);

  // The rules, for procedures that propose commands of their own (catalog.cc).

  const Policy& policy() const { return policy_; }
  Protection protection(const Repository& repository, const std::optional<TagName>& tag) const;
  Backing backing(const Repository& repository, const std::optional<TagName>& tag) const;
  bool allows_sparse_indexes(const Repository& repository) const;
  /// Returns null unless a quota covers the repository.
  QuotaPort* quota_of(const Repository& repository) const;
  /// Returns the write-back of a push with these tags. `remotes_of` gives its other tasks.
  state::TagTasks tasks_of(const Repository& repository, const std::vector<TagName>& pushed) const;
  std::vector<std::string> remotes_of(const Change& change) const;
  /// Whether the node has had a backend or a mirror since its start. A reload can turn it true.
  bool has_backends() const;
  /// Whether the cluster caches the repository from a backend that it only reads.
  bool has_upstream(const Repository& repository) const;
  /// kDenied: the name belongs to an upstream.
  Result<> check_writable(const Repository& repository) const;

  std::string cluster_id() const { return metadata_.options().cluster->cluster_id(); }
  metadata::Client& metadata() const { return metadata_; }
  /// Returns null without a BackendAccess. A node always gives one.
  BackendImporter* importer() const { return importer_.get(); }

 private:
  /// The one place where a consistency chooses between strict reads and those that may do without a quorum.
  metadata::Client& reader(metadata::Available& available, Consistency consistency) const;
  net::Task<TagFound> resolve(metadata::Available& available, const QualifiedTag& name, Consistency consistency);
  net::Task<content::ManifestContent> tagged_manifest(metadata::Available& available, QualifiedTag name,
                                                      Consistency consistency);
  /// Makes one attempt, under `push.expect`.
  net::Task<Written> try_put(ManifestPush& push);

  metadata::Client& metadata_;
  const Bodies bodies_;
  const Policy policy_;
  TtlCache<std::string> image_types_{CacheKind::kImageTypes};  // the media types of images, by digest
  // These are null without a BackendAccess.
  std::unique_ptr<UpstreamLists> lists_;
  std::unique_ptr<BackendNames> names_;
  std::unique_ptr<BackendImporter> importer_;
};

}  // namespace kraken::catalog
