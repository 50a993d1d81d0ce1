#pragma once
// Dates the changes that write-back makes, so that a restored cluster can tell whether a backend is ahead of its backup
// or behind it (docs/formats/backend.md). Versions are stored with the repository's blobs, because a backend for tags
// may hold nothing else. Threads: any loop. The references outlive the object, and the object its calls.

#include "src/node/catalog/catalog.h"
#include "storage/backend/backends.h"

namespace kraken::catalog {

struct BackendVersion {
  std::uint64_t number = 0;  // TagHistory::version(), or the time of a manifest's delete
  Digest digest;             // that was set or deleted
  bool is_delete = false;
};

/// An empty `tag` selects the manifest.
class BackendVersions {
 public:
  BackendVersions(const backend::Backends& backends, Catalog& catalog) : backends_(backends), catalog_(catalog) {}

  /// None if the object is missing or invalid. It may describe a change that has not arrived, or was overwritten.
  net::Task<std::optional<BackendVersion>> read(Repository repository, TagName tag, Digest manifest = {}) const;
  /// Records what the catalog has now. Precedes the change itself.
  net::Task<> write(Repository repository, TagName tag, Digest manifest) const;
  /// Whether the repository has a backend that takes versions.
  bool covers(const Repository& repository) const { return place_of(repository) != nullptr; }
  /// See BackendImporter::history.
  net::Task<> import_history(QualifiedTag name) const;

 private:
  const backend::Place* place_of(const Repository& repository) const;
  net::Task<std::optional<BackendVersion>> current(Repository repository, TagName tag, Digest manifest) const;

  const backend::Backends& backends_;
  Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
};

}  // namespace kraken::catalog
