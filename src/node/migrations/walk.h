#pragma once
// The walk through a shard for what version 1 left behind, a step at a time.
// No entry of version 1 left a task that collects.
//
//   1. What the shard's indexes name becomes a manifest of its repository (complete_index.h).
//   2. Once every shard has done that, the shard's blobs that nothing refers to get their tasks.
//
// How far it has come stands in the shard, so any leader goes on there. Threads: any loop.

#include <chrono>

#include "src/node/catalog/catalog.h"

namespace kraken::migrations {

/// Looks at the next `page` manifests or blobs. The place from then on; kIndexed: other shards are waited for, see
/// all_indexed. A new cluster's shards are empty, and done at once.
net::Task<metadata::state::WalkRow> walk_on(catalog::Catalog& catalog, metadata::ShardId shard, std::uint32_t page);
/// Once it is so it stays so.
net::Task<bool> all_indexed(metadata::Client& client);
/// Lets the shard go on from kIndexed. REQUIRES: all_indexed.
net::Task<> begin_blobs(metadata::Client& client, metadata::ShardId shard);

struct WalkPace {
  std::uint32_t page = 1000;
  Duration rest = std::chrono::milliseconds(200);  // between pages, so that clients' entries do not wait for them
};

/// Goes on with the shard's walk. True at its end; false where it has to wait for other shards.
net::Task<bool> walk_shard(catalog::Catalog& catalog, metadata::ShardId shard, WalkPace pace = {});

}  // namespace kraken::migrations
