#pragma once
// The pause of deletion after the raise from version 1. Threads: any loop.

#include "src/node/metadata/client.h"

namespace kraken::migrations {

/// Nodes of 0.6.0 ignore the setting kDeletionPaused, and may lead any shard. So this moves all collection tasks years
/// ahead; `kraken gc run` of either release brings them back. Returns true once the pause or the upgrade has ended.
net::Task<bool> keep_collection_postponed(metadata::Client& client);

}  // namespace kraken::migrations
