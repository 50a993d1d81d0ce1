#pragma once
// What an index reaches: the manifests that it names, and what those name in turn. Internal to the folder:
// manifest_push.cc brings into the repository what is not there yet. Threads: any loop.

#include <vector>

#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

/// Of all manifests together that one push may look at or bring along.
inline constexpr std::size_t kReachedReferencesMax = 50'000;

struct Reached {
  /// Manifests that the repository has not, though the cluster has their bytes; by depth, from right below the pushed
  /// one.
  std::vector<std::vector<ManifestPush>> brought;
  /// Manifests whose bytes the cluster has not, and what they name by a SHA-512 that nobody knows.
  std::vector<DigestName> missing;
};

/// `index` is described, and outlives the call. kInvalidArgument: one of its children is no manifest, or they are too
/// many or nested deeper than kIndexDepthMax. kUnavailable: one cannot be read now.
net::Task<Reached> reach(Catalog& catalog, const ManifestPush& index);

}  // namespace kraken::catalog
