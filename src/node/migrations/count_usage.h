#pragma once
// Versions 1 to 4 stored manifests without their sizes, and kept no usage. Threads: any loop.

#include "src/node/metadata/client.h"

namespace kraken::migrations {

/// Counts the shard's manifests that were stored without sizes. One read if there are none.
net::Task<> count_manifests(metadata::Client& metadata, metadata::ShardId shard);

}  // namespace kraken::migrations
