#pragma once
// Version 2 served a backend's tags without importing them, and noted their values in `elsewhere` rows.
// Threads: any loop.

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"

namespace kraken::migrations {

/// Imports the shard's noted tags, which removes their rows. A tag that fails does not hold up the others.
/// REQUIRES: the catalog has an importer.
net::Task<> import_elsewhere(catalog::Catalog& catalog, metadata::ShardId shard);

}  // namespace kraken::migrations
