#pragma once
// A node's side of the `huggingface` upstream: resolves revisions, chooses the node that imports a commit, and finds
// the file that a blob is. Threads: any loop. Lifetime: stop() before the references go.

#include "src/blobs/runs.h"
#include "src/hub/import/builder.h"
#include "src/hub/imports.h"
#include "src/metadata/manifest_push.h"
#include "src/ring/current.h"
#include "storage/backend/backends.h"
#include "storage/backend/huggingface/huggingface.h"

namespace kraken::hub {

class Importer final : public Imports, public backend::HubCatalog {
 public:
  struct Deps {
    const backend::Backends* backends;  // null: there are none
    metadata::Client& metadata;
    blobs::Service& blobs;
    metadata::ManifestReader read;
    net::FilePool& pool;
    http::Client& client;
    /// The build-index ports of the responding nodes that precede this one in the ring's order for a key.
    std::function<std::vector<ring::Address>(const Digest& key)> nodes_before;
  };

  Importer(Deps deps, net::Executor executor) : deps_(std::move(deps)), scope_(std::move(executor)) {}
  void stop() { scope_.stop_and_wait(); }

  net::Task<ImportState> poll(QualifiedTag name, std::string spelling) override;
  net::Task<Digest> resolve(backend::HubClient& hub, QualifiedTag name) override;
  net::Task<Location> locate(backend::HubClient& hub, Repository repository, Digest digest) override;

 private:
  net::Task<> import_tag(QualifiedTag name);
  /// The repository's ID in the letter case of an earlier import, or else of a client.
  net::Task<std::string> spelled_id(const backend::HubClient& hub, Repository repository);
  /// The manifest of a commit, if the cluster has it.
  net::Task<std::optional<Digest>> imported(QualifiedTag commit);
  /// Leaves the work to the first node in the ring's order, so that the hub sends each file once.
  net::Task<Digest> import_commit(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision);
  net::Task<ImportState> poll_node(ring::Address node, QualifiedTag name, std::string spelling);
  net::Task<> build(backend::HubClient& hub, QualifiedTag commit, backend::HubRevision revision);
  /// The repository's manifests that may reference the blob.
  net::Task<std::vector<Digest>> candidates(Repository repository, Digest digest);
  net::Task<std::shared_ptr<const artifact::Files>> files_of(Repository repository, Digest manifest);

  const Deps deps_;
  Builder builder_{deps_.metadata, deps_.blobs, deps_.pool};
  TtlCache<std::string> spellings_{1000};                       // by repository
  TtlCache<bool> at_hub_{1000};                                 // repositories that lacked only a revision
  TtlCache<Result<Digest>> built_{1000};                        // by commit tag, briefly
  TtlCache<std::shared_ptr<const artifact::Files>> files_{16};  // by manifest
  blobs::Runs runs_;
  net::Scope scope_;  // last
};

}  // namespace kraken::hub
