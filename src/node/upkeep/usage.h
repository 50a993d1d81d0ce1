#pragma once
// The counts that each repository keeps on write. Threads: any loop. The client outlives each call.

#include "src/node/metadata/client.h"

namespace kraken::upkeep {

/// None until the repository's shard has counted the manifests that were stored without sizes.
net::Task<std::optional<metadata::state::UsageRow>> usage_of(metadata::Client& metadata, Repository repository);

}  // namespace kraken::upkeep
