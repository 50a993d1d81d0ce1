#pragma once
// A node's side of the `huggingface` upstream: resolves revisions, chooses the node that imports a commit, and finds
// the file that a blob is. Threads: any loop. Lifetime: the Workers stop before the references go.

#include "src/net/workers.h"
#include "src/node/blobs/runs.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/hub/builder.h"
#include "src/node/catalog/hub/upstream_reads.h"
#include "src/node/peers/nodes.h"
#include "src/registry/content/store.h"
#include "src/registry/hub/imports.h"
#include "storage/backend/backends.h"
#include "storage/backend/huggingface/huggingface.h"

namespace kraken::hub {

class Importer final : public Imports, public backend::HubCatalog {
 public:
  static constexpr Duration kPollWait = std::chrono::seconds(1);
  static constexpr Duration kImportTimeout = std::chrono::minutes(30);

  struct Deps {
    const backend::Backends* backends;  // null: there are none
    metadata::Client& metadata;
    blobs::Service& blobs;
    const content::Store& store;
    catalog::Catalog& catalog;
    net::FilePool& pool;
    const peers::Nodes& nodes;
    /// The labels of the responding nodes that precede this one in the ring's order for a key.
    std::function<std::vector<std::string>(const Digest& key)> nodes_before;
  };

  Importer(Deps deps, net::Workers& workers, net::Executor executor)
      : deps_(std::move(deps)), scope_(workers, std::move(executor), net::StopStage::kLast) {}

  net::Task<Import> poll(ImportRequest request) override;
  net::Task<std::string> hub_description(QualifiedTag name) override;
  net::Task<Excerpt> excerpt(content::Permit permit, Digest digest, http::Range range) override;
  net::Task<Digest> resolve(backend::HubClient& hub, QualifiedTag name) override;
  bool names_commit(const TagName& tag) const override;
  bool is_importing(const QualifiedTag& name) const override;
  net::Task<Location> locate(backend::HubClient& hub, Repository repository, Digest digest) override;
  void avoid(const backend::HubRevision& revision) override;

 private:
  template <class Value>
  static void remember(TtlCache<Value>& cache, std::string key, std::type_identity_t<Value> value, Duration ttl) {
    const WallTime now = system_clock().wall();
    cache.add(std::move(key), std::move(value), now + ttl, now);
  }

  // polling.cc
  /// Import::reference, if the cluster has something for the request.
  net::Task<std::optional<std::string>> find_stored(ImportRequest request);
  /// The tag of an imported group that has this part's file.
  net::Task<std::optional<TagName>> find_group(QualifiedTag name);
  /// A large revision as a listing, and any other whole.
  net::Task<> import_cheapest(QualifiedTag name);
  net::Task<> import_tag(QualifiedTag name);
  /// Null if the tag does not come from a hub.
  backend::HubClient* hub_for(const QualifiedTag& name) const;

  // importer.cc
  /// Fetches nothing from the hub.
  net::Task<std::string> read_stored(content::Permit permit, Digest digest, std::optional<http::Range> range,
                                     std::uint64_t bytes_max);
  net::Task<backend::HubRevision> find_revision(backend::HubClient& hub, QualifiedTag name);
  /// All files of the commit, or those that the tag names.
  net::Task<artifact::Files> select_files(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision);
  net::Task<FilesPtr> listing_of(backend::HubClient& hub, QualifiedTag commit);
  /// The repository's ID in the letter case of an earlier import, or else of a client.
  net::Task<std::string> spelled_id(const backend::HubClient& hub, Repository repository);
  /// The manifest of a commit, if the cluster has it.
  net::Task<std::optional<Digest>> imported(QualifiedTag commit);
  /// Leaves the work to the first node in the ring's order, so that the hub sends each file once.
  net::Task<Digest> import_commit(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision);
  net::Task<ImportState> poll_node(std::string label, QualifiedTag name, std::string spelling);
  net::Task<> build(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision);

  // locating.cc
  /// In the hub's current `main`, for a history that was rewritten.
  net::Task<Location> locate_in_main(backend::HubClient& hub, std::string id, Digest digest);
  /// The repository's manifests that may reference the blob.
  net::Task<std::vector<Digest>> candidates(Repository repository, Digest digest);
  net::Task<std::shared_ptr<const artifact::Files>> files_of(Repository repository, Digest manifest);

  const Deps deps_;
  Builder builder_{deps_.catalog, deps_.blobs, deps_.pool};
  TtlCache<std::string> spellings_{CacheKind::kHubSpellings};    // by repository
  TtlCache<bool> at_hub_{CacheKind::kHubRepositories};           // repositories that lacked only a revision
  TtlCache<bool> importing_{CacheKind::kHubImports};             // branches whose current commit is being imported
  TtlCache<Result<Digest>> built_{CacheKind::kHubBuiltCommits};  // by commit tag, briefly
  TtlCache<FilesPtr> files_{CacheKind::kHubManifestFiles};       // by manifest
  TtlCache<bool> removed_{CacheKind::kHubRemovedCommits};        // commits that the hub no longer has
  TtlCache<FilesPtr> listed_{CacheKind::kHubMainFiles};          // by ID: the files of `main`
  Listings listings_{deps_.pool};
  UpstreamReads descriptions_{CacheKind::kHubDescriptions, 256, std::chrono::minutes(5), std::chrono::days(30)};
  UpstreamReads excerpts_{CacheKind::kHubExcerpts, 64, std::chrono::seconds(10), std::chrono::seconds(10)};
  blobs::Runs runs_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::hub
