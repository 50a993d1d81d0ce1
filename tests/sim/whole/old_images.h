// Data for the migrations: indexes whose images are only blobs, and blobs that nothing names; and the walk that
// finds out which is which. images.h has what must hold of it.
#pragma once

#include <cstdint>
#include <vector>

#include "src/node/metadata/client.h"

namespace kraken::sim::whole {

/// Indexes with all that they need, and a blob beside each.
net::Task<void> push_old(metadata::Client& client, size_t node);
/// A shard's walk as far as it goes, once all of those indexes are there; `number` draws which.
net::Task<void> walk_old(metadata::Client& client, uint64_t number);
/// What the images that the index names need; empty for every other manifest.
std::vector<Digest> below_old_index(const Digest& manifest);
/// No task looks at it before the walk did.
bool is_old(const Digest& digest);

}  // namespace kraken::sim::whole
