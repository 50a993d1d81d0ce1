#pragma once
// Manifests that neither a tag nor an index names. Threads: any loop.

#include <optional>

#include "src/metadata/client.h"

namespace kraken::tasks {

/// A page of a shard's, with those that were tags to any blob; the first after `after`. An index that was pushed before
/// version 2 does not say yet what it lists, so each repository on the page is made to first (Client::index_referrers).
net::Task<metadata::state::UntaggedAnswer> list_untagged(metadata::Client& metadata, metadata::ShardId shard,
                                                         std::optional<metadata::state::NamedManifest> after);

/// A page of the repository's manifests that nothing names; `after` moves on, and none is left when it is empty.
net::Task<std::vector<metadata::state::UntaggedManifest>> next_untagged(
    metadata::Client& metadata, Repository repository, std::optional<metadata::state::NamedManifest>& after);

}  // namespace kraken::tasks
