#pragma once
// The walk through a shard for what version 1 left behind, a step at a time (docs/design/blob-lifecycle.md,
// "Collection"). No entry of version 1 left a task that collects.
//
//   1. What the shard's indexes name becomes a manifest of its repository (complete_index.h).
//   2. Once every shard has done that, the shard's blobs that nothing refers to get their tasks.
//
// How far it has come stands in the shard, so any leader goes on there. Threads: any loop.

#include "src/metadata/manifest_push.h"

namespace kraken::metadata {

/// Looks at the next `page` manifests or blobs. The place from then on; kIndexed: other shards are waited for, see
/// all_indexed. A new cluster's shards are empty, and done at once.
net::Task<state::WalkRow> walk_on(Client& client, ManifestReader read, ShardId shard, std::uint32_t page);
/// Once it is so it stays so.
net::Task<bool> all_indexed(Client& client);
/// Lets the shard go on from kIndexed. REQUIRES: all_indexed.
net::Task<> begin_blobs(Client& client, ShardId shard);

}  // namespace kraken::metadata
