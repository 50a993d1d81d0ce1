#pragma once
// The counts that each repository keeps on write. Threads: any loop. The client outlives each call.

#include "src/metadata/client.h"

namespace kraken::tasks {

/// None until the repository's shard has counted what earlier releases stored.
net::Task<std::optional<metadata::state::UsageRow>> usage_of(metadata::Client& metadata, Repository repository);

/// Counts the shard's manifests that were stored without sizes. One read if there are none.
net::Task<> count_manifests(metadata::Client& metadata, metadata::ShardId shard);

}  // namespace kraken::tasks
