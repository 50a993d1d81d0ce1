#pragma once
// The pause of deletion after the raise from version 1. Threads: any loop.

#include "src/node/metadata/client.h"

namespace kraken::migrations {

/// Nodes of 0.6.0 ignore the setting kDeletionPaused. So while they may run, this moves the shard's collection tasks
/// years ahead. `kraken gc run` of either release brings them back. Does nothing without that setting.
net::Task<> postpone_collection(metadata::Client& client, metadata::ShardId shard);

}  // namespace kraken::migrations
