#pragma once
// The registry's manifests and tags over the replicated metadata. A manifest is a blob and a row of its repository: it
// exists where the row does, and its bytes come from the blobs. Reads are linearizable; `without_quorum`: or, where no quorum
// forms in time, a replica's own word, which says its age, and is never a 404. `elsewhere`: the names that only a
// backend has; null: there are none.
// Threads: any. What is passed to the constructor outlives it.

#include "src/node/blobs/backends/backend_names.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/manifest_push.h"
#include "src/registry/oci/registry.h"

namespace kraken::proxy {

class ClusterManifests final : public content::Manifests, public registry::ManifestWriter, public registry::Tags {
 public:
  ClusterManifests(metadata::Client& metadata, metadata::ManifestReader reader, registry::BlobWriter& writer, bool without_quorum = false,
                   blobs::BackendNames* elsewhere = nullptr)
      : metadata_(metadata), reader_(std::move(reader)), writer_(writer), without_quorum_(without_quorum), elsewhere_(elsewhere) {}

  net::Task<registry::PutOutcome> put(registry::ManifestPut put) override;
  net::Task<registry::RemoveOutcome> remove(Repository repository, registry::Reference reference,
                                            registry::Precondition precondition, RequestInfo request) override;
  net::Task<registry::Page> list(Repository repository, std::string after, std::size_t count) override;
  net::Task<registry::Page> catalog(std::string after, std::size_t count) override;

 private:
  net::Task<registry::ManifestContent> get(content::Permit permit, registry::Reference reference) override;
  net::Task<registry::ManifestContent> get_stale(content::Permit permit, TagName tag) override;
  net::Task<registry::ManifestContent> get_upstream(content::Permit permit, TagName tag) override;
  net::Task<bool> is_absent_locally(content::Permit permit, registry::Reference reference) override;
  bool has_upstream(const Repository& repository) const override { return metadata::has_upstream(metadata_, repository); }

  /// Strictly, unless there is a `lenient`.
  net::Task<registry::ManifestContent> read(metadata::Available* lenient, Repository repository, registry::Reference reference);
  // As `metadata` reads, which is metadata_ or a client that does without a quorum.
  net::Task<registry::ManifestContent> content_of_tag(metadata::Client& metadata, QualifiedTag name, metadata::TagFound found);
  /// The row's media type; kNotFound where the repository has no such manifest.
  net::Task<metadata::ManifestRow> row_of(metadata::Client& metadata, Repository repository, Digest digest, bool tagged);
  net::Task<registry::ManifestContent> content_of(metadata::Client& metadata, Repository repository, registry::TagValue value, bool tagged);
  net::Task<registry::PutOutcome> put_if(metadata::ManifestPush push, std::optional<DigestName> pushed_as);
  net::Task<> push_body(Repository repository, Digest digest, const std::string& body);

  metadata::Client& metadata_;
  const metadata::ManifestReader reader_;
  registry::BlobWriter& writer_;
  const bool without_quorum_;
  blobs::BackendNames* const elsewhere_;
};

}  // namespace kraken::proxy
