#pragma once
// Tags over the replicated metadata. Putting a tag on an image that its repository already has is one log entry; otherwise the
// manifest is read and pushed with all that it reaches by the one function for that (src/node/metadata/manifest_push.h).
// Threads: any. What is passed to the constructor outlives it.

#include "src/node/blobs/backends/backend_names.h"
#include "src/node/servers/build_index/routes.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/manifest_push.h"

namespace kraken::build_index {

class ClusterTags final : public TagStore {
 public:
  /// `elsewhere`: for tags that only a backend has; null: there are none.
  ClusterTags(metadata::Client& metadata, metadata::ManifestReader read, blobs::BackendNames* elsewhere = nullptr)
      : metadata_(metadata), read_(std::move(read)), elsewhere_(elsewhere) {}
  net::Task<Seen> get(QualifiedTag tag, Reads reads) override;
  net::Task<registry::PutOutcome> put(QualifiedTag tag, Digest digest, registry::Precondition precondition, std::string actor) override;
  net::Task<registry::PutOutcome> bring(Repository repository, Digest digest, std::string from) override;
  net::Task<registry::RemoveOutcome> remove(QualifiedTag tag, registry::Precondition precondition, std::string actor) override;
  net::Task<registry::Page> tags(Repository repository, std::string after, std::size_t count, Reads reads) override;
  net::Task<registry::Page> repositories(std::string after, std::size_t count, Reads reads) override;

 private:
  net::Task<registry::PutOutcome> put_if(QualifiedTag tag, Digest digest, metadata::Expectation expect, std::string actor);
  /// `push` with what its manifest says of itself.
  net::Task<registry::PutOutcome> push_read(metadata::ManifestPush push);

  metadata::Client& metadata_;
  const metadata::ManifestReader read_;
  blobs::BackendNames* elsewhere_;
  metadata::KnownImages images_{1024};
};

}  // namespace kraken::build_index
