#pragma once
// The border between what the cluster caches and what it owns (docs/design/content-model.md).

#include <set>

#include "src/net/single_flight.h"
#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

/// Pushes images of upstreams as a client would, so that every rule of the catalog applies. It downloads only what the
/// cache lacks. Threads: one loop. The catalog outlives it.
class Copier {
 public:
  explicit Copier(Catalog& catalog) : catalog_(catalog) {}

  /// Stores the manifest that `push` names with all its platforms and layers, which it reads from the repository
  /// `from`. The result is stored or lost. kNotFound: a part is missing.
  net::Task<Written> copy(Repository from, ManifestPush push) { return copy_at(std::move(from), std::move(push), 0); }
  /// The size of the distinct configurations and layers that it has stored.
  std::uint64_t bytes() const { return bytes_; }

 private:
  net::Task<Written> copy_at(Repository from, ManifestPush push, int depth);
  net::Task<> copy_part(const Repository& from, const ManifestPush& whole, Descriptor part, int depth);
  net::Task<> fetch(Repository from, Repository to, Descriptor blob);
  void count(const std::vector<Descriptor>& parts);

  Catalog& catalog_;
  net::SingleFlight<Digest> fetches_;
  std::set<Digest> counted_;
  std::uint64_t bytes_ = 0;
};

/// Makes a cached image the repository's own, unless the name takes no pushes. Its tags keep following the upstream.
/// kNotFound: a part is missing.
net::Task<> keep_cached(Catalog& catalog, Repository repository, Digest manifest, RequestInfo request);

/// Returns the manifests of an image, the root first, if the repository owns all of it and no part is lost. Otherwise
/// the result is empty.
net::Task<std::vector<Digest>> owned_manifests(Catalog& catalog, Repository repository, Digest root);

/// Returns the cached manifests that no index lists.
net::Task<std::vector<metadata::state::ManifestUse>> cached_images(metadata::Client& client, Repository repository);

/// Whether the repository has the manifest as its own. Under a cached tag, that follows from a skipped copy.
net::Task<bool> is_owned(metadata::Client& client, Repository repository, Digest manifest);

/// Returns the newest own image that a cached tag has named, if the tag has only followed its upstream since then.
net::Task<std::optional<Digest>> last_owned(metadata::Client& client, QualifiedTag name);

/// Whether the image is cached, and none of its platforms is whole. Reads then treat it as absent.
/// REQUIRES: the repository no longer has an upstream.
net::Task<bool> is_stranded(const Catalog& catalog, Repository repository, Digest root);

}  // namespace kraken::catalog
