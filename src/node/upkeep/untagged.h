#pragma once
// Manifests that neither a tag nor an index names. Threads: any loop.

#include <map>
#include <optional>
#include <set>

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

/// A page of a shard's, with those that were tags to any blob; the first after `after`. An index without rows for what
/// it lists would not keep those, so each repository on the page is indexed first (ManifestRows::index_referrers).
net::Task<metadata::state::UntaggedAnswer> list_untagged(metadata::Client& metadata, metadata::ShardId shard,
                                                         std::optional<metadata::state::NamedManifest> after);

/// A page of the repository's manifests that nothing names; `after` moves on, and none is left when it is empty.
net::Task<std::vector<metadata::state::UntaggedManifest>> next_untagged(
    metadata::Client& metadata, Repository repository, std::optional<metadata::state::NamedManifest>& after);

/// What `delete_untagged` would delete.
struct Untagged {
  std::vector<Digest> images;                // the manifests that are neither platforms nor signatures
  std::set<Digest> manifests;                // all
  std::map<Digest, std::uint64_t> released;  // blobs that no other pushed manifest there needs, with their bytes
};
/// None if it was not known by `deadline`.
net::Task<std::optional<Untagged>> find_untagged(metadata::Client& metadata, Repository repository, metadata::Read read,
                                                 MonotonicTime deadline = MonotonicTime::max());

/// The bytes that `delete_untagged` would take from the repository's usage. None if they could not be counted by then.
net::Task<std::optional<std::uint64_t>> untagged_bytes(metadata::Client& metadata, Repository repository,
                                                       MonotonicTime deadline);

/// Deletes the pushed manifests that no tag reaches, and tells each to `deleted`, whose error stops it.
net::Task<> delete_untagged(catalog::Catalog& catalog, Repository repository,
                            std::function<Result<>(const Digest&)> deleted);

}  // namespace kraken::upkeep
