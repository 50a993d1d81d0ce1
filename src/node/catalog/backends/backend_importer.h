#pragma once
// Imports tags, manifests, referrers and SHA-512 names from backends into the catalog.
//
// An imported tag follows its backend, and is still served during an outage. Each node checks a writable backend at
// most once a minute, and an upstream at each read (upstream_tags.h) unless `upstream_ttl` is set.
// A backend's failure is kUnavailable, unless it `is_withheld`. An import of a whole list is kPending after three
// seconds, and continues. Threads: any loop. Lifetime: the Workers stop before the references go.

#include "src/base/ttl_cache.h"
#include "src/net/workers.h"
#include "src/node/blobs/runs.h"
#include "src/node/catalog/backends/upstream_lists.h"
#include "src/node/catalog/backends/upstream_tags.h"
#include "src/node/catalog/lookup.h"
#include "storage/backend/backends.h"

namespace kraken::catalog {

/// A backend's list whose entries are all in the catalog. One that is unknown is an error.
struct ImportedList {
  bool exists = true;                      // false: the backend has no such lists
  std::optional<Duration> stale_age = {};  // the backend gave it so long ago, and none since
};

class BackendImporter {
 public:
  BackendImporter(const BackendAccess& access, Catalog& catalog, UpstreamLists& lists)
      : backends_(access.backends),
        catalog_(catalog),
        lists_(lists),
        fetch_blob_(access.fetch_blob),
        ask_other_nodes_(access.ask_other_nodes),
        upstream_ttl_(access.upstream_ttl),
        scope_(access.workers, access.executor, net::StopStage::kLast) {}

  bool has_backends() const { return backends_.is_used(); }
  /// `known` is absent or imported. Returns what the tag is now.
  net::Task<TagFound> tag(Repository repository, TagName tag, TagFound known, Intent intent);
  /// The upstream's value, whatever the catalog has. kNotFound.
  net::Task<Digest> upstream_tag(QualifiedTag name);
  /// Whether an upstream serves tags of this name.
  bool is_mirrored(const QualifiedTag& name) const;
  /// kDenied: the name belongs to an upstream.
  Result<> check_writable(const Repository& repository) const { return backends_.check_writable(repository); }
  /// `is_listed`: a tag or referrer list of the repository points to it, so it needs no other proof. kNotFound.
  net::Task<ManifestRow> manifest(Repository repository, Digest digest, Intent intent, bool is_listed);
  bool has_upstream(const Repository& repository) const;
  net::Task<ImportedList> referrers(Repository repository, DigestName subject);
  /// Adds to the tag's history the value that a writable backend had before the tag was first pushed here.
  net::Task<> history(QualifiedTag name);
  /// Every tag that a writable backend has for the repository.
  net::Task<> tags(Repository repository);
  /// Every manifest that a writable backend links to the repository.
  net::Task<> manifests(Repository repository);
  /// Puts the blob on the nodes. kNotFound: no backend has it for this repository.
  net::Task<> blob(Repository repository, Digest digest) { return fetch_blob_(std::move(repository), digest); }
  /// Resolves a SHA-512 name. kNotFound, also during an outage, so that clients upload the content.
  net::Task<Digest> alias(DigestName name);
  /// Looks an absent or imported tag up now, and commits its value. kNotFound leaves the tag as it is.
  net::Task<> refresh(QualifiedTag name);
  /// Asks the upstream whether it still has a cached image, under each of its names.
  net::Task<bool> can_fetch(state::ManifestUse image);

 private:
  using Work = std::function<net::Task<>()>;
  using Visitor = std::function<net::Task<>(std::string name)>;
  /// Runs `work` once for all concurrent callers. kPending after `patience`; it then continues, up to `timeout`.
  net::Task<> share(std::string key, Work work, Duration patience, Duration timeout);
  /// Visits each name below `prefix`, unless that succeeded recently.
  net::Task<> scan(const backend::Place& place, std::string prefix, Visitor visit);
  net::Task<> scan_now(const backend::Place& place, std::string prefix, Visitor visit);
  net::Task<> visit_tag(Repository repository, std::string name);
  net::Task<> visit_manifest(Repository repository, std::string hex);
  net::Task<> import_all(Repository repository, std::vector<std::string> hexes);
  net::Task<bool> can_fetch_model(const backend::Place& hub, state::ManifestUse model);

  // Tags of a writable backend.
  net::Task<TagFound> follow_writable(const backend::Place& place, QualifiedTag name, TagFound known, Intent intent);
  struct Lookup {
    Result<Digest> digest;
    bool is_late = false;  // its first caller had given up, so it also answers later ones
    auto owned() const { return std::tie(digest); }
  };
  /// The backend's value. Concurrent callers share one request, which continues after they time out.
  net::Task<Digest> look_up(const backend::Place& place, QualifiedTag name, std::optional<Digest> current,
                            Intent intent);
  net::Task<> look_up_now(const backend::Place& place, QualifiedTag name, std::string key,
                          std::shared_ptr<blobs::Run> run);
  /// What the tag should be now. `current` is what the catalog has.
  net::Task<std::optional<Digest>> resolve(const backend::Place& place, QualifiedTag name,
                                           std::optional<Digest> current, Intent intent);

  // Tags of an upstream.
  net::Task<TagFound> follow_upstream(const backend::Place& place, QualifiedTag name, TagFound known, Intent intent);
  net::Task<UpstreamTags::Answer> ask_upstream(const backend::Place& place, QualifiedTag name, TagFound known);
  /// The same. If this node has no access to the upstream, another node asks for it.
  net::Task<UpstreamTags::Answer> ask_any_node(const backend::Place& place, QualifiedTag name, TagFound known);
  /// Also takes a late answer, for which nobody may be waiting.
  net::Task<UpstreamTags::Answer> ask_upstream_now(const backend::Place& place, QualifiedTag name, TagFound known,
                                                   std::shared_ptr<blobs::Run> run);
  net::Task<> take_late_answer(const backend::Place& place, QualifiedTag name, TagFound known, Result<Digest> answer);
  /// Brings the catalog in line with the upstream's answer, and returns what to serve.
  net::Task<TagFound> take_answer(const backend::Place& place, QualifiedTag name, TagFound known, Result<Digest> answer,
                                  Intent intent);
  /// Fails with `refusal`, unless the tag is pinned or was never the upstream's.
  net::Task<TagFound> take_refusal(const backend::Place& place, QualifiedTag name, TagFound known, Error refusal);
  /// Whether a cached tag stays although its upstream has deleted it.
  net::Task<bool> outlives_upstream(const backend::Place& place, QualifiedTag name);
  net::Task<TagFound> move_cached(const backend::Place& place, QualifiedTag name, TagFound known,
                                  std::optional<Digest> digest, Intent intent);

  /// `commit_tag`, shared, for as long as a caller with this intent waits. Without a digest it deletes the tag.
  net::Task<> await_commit(QualifiedTag name, TagFound known, std::optional<Digest> digest, Intent intent);
  net::Task<> commit_tag(QualifiedTag name, std::optional<Digest> digest, Expectation expect);
  /// kNotFound unless the backend has the manifest for this repository.
  net::Task<> check_manifest(const backend::Place& place, Repository repository, Digest digest, bool is_listed);
  net::Task<std::string> read_manifest(Repository repository, Digest digest, bool is_listed);
  net::Task<> commit_manifest(ManifestPush push);
  /// The SHA-512 name of the manifest, if it was pushed by that.
  net::Task<std::optional<DigestName>> import_sha512(Repository repository, Digest digest);

  const backend::Backends& backends_;
  Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  UpstreamLists& lists_;
  const std::function<net::Task<>(Repository, Digest)> fetch_blob_;
  const std::function<net::Task<Digest>(QualifiedTag)> ask_other_nodes_;
  const Duration upstream_ttl_;
  TtlCache<std::optional<Digest>> resolved_{CacheKind::kResolvedTags};  // by repository:tag
  TtlCache<Lookup> lookups_{CacheKind::kLateLookups};                   // the same, and the catalog's value
  TtlCache<bool> scanned_{CacheKind::kScannedPrefixes};                 // by backend and prefix
  TtlCache<bool> warned_{CacheKind::kWarnedTags};                       // by repository:tag
  UpstreamTags upstream_tags_{scope_};
  blobs::Runs runs_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::catalog
