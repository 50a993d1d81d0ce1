#pragma once
// What this cluster has, as replication reads it. Each error is kPending: it is ours, and no remote's. So a blocked
// image waits until it is unblocked. Threads: the executor's loop. What is passed to the constructor outlives it.

#include <memory>
#include <string>
#include <vector>

#include "http/body_reader.h"
#include "src/net/file_pool.h"
#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/image.h"
#include "src/node/replication/target.h"
#include "src/registry/content/store.h"

namespace kraken::replication {

/// Reads the rest of `source`, with files on `files`. Its errors are kPending too.
http::BodyReader reader_of(content::SourcePtr source, net::FilePool& files);

class Content {
 public:
  Content(catalog::Catalog& catalog, const content::Store& store, net::FilePool& files)
      : catalog_(catalog), store_(store), files_(files) {}

  catalog::Catalog& catalog() const { return catalog_; }
  metadata::Client& metadata() const { return metadata_; }
  net::FilePool& files() const { return files_; }
  /// None: the repository has no such manifest. What a tag names as a plain blob has a row that is opaque.
  net::Task<std::optional<metadata::ManifestRow>> manifest(Repository repository, Digest digest) const;
  /// The manifest as a value, with the time of its push or delete. None: it is cached from an upstream.
  net::Task<std::optional<Value>> untagged(Repository repository, Digest digest) const;
  net::Task<metadata::ImageParts> parts(Repository repository, Digest manifest) const;
  net::Task<metadata::Sha512Names> sha512_names(Digest manifest, std::string media_type) const;
  /// Whether changes that may release this deleted manifest at `remote` are still queued: to tags, or earlier ones.
  net::Task<bool> has_changes_before(Value deleted, std::string remote) const;
  /// All that it names, through indexes, each once; what names others behind them, and itself at the end.
  net::Task<std::vector<Digest>> reach(Repository repository, Digest manifest) const;
  /// The bytes of a manifest.
  net::Task<std::string> text(Digest digest) const;
  /// none: the cluster does not have it, as the platforms that a sparse index lacks.
  net::Task<std::optional<std::uint64_t>> size(Digest digest) const;
  /// Some of the repositories that have the blob.
  net::Task<std::vector<Repository>> members(Digest digest) const;
  net::Task<http::BodyReader> open(Digest digest, std::uint64_t offset, std::uint64_t length) const;
  /// Manifests that name this one as their subject, and tags that are called after it: sha256-<hex>, sha256-<hex>.sig.
  net::Task<std::vector<Value>> attached(Repository repository, Digest subject) const;

 private:
  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  const content::Store& store_;
  net::FilePool& files_;
};

}  // namespace kraken::replication
