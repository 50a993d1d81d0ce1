#pragma once
// Indexes that version 1 took. To it what an index names was a blob like any other, and Uber Kraken's proxy and
// build-index push images no other way: then nothing refers to the layers of those images. Threads: any loop.

#include <vector>

#include "src/node/catalog/catalog.h"

namespace kraken::migrations {

/// What the index names, and what that names in turn, become manifests of its repository, as with a push of today.
/// Those that cannot: each lacks something that no disk has, so nobody could pull it before either. Any error: try
/// again later.
net::Task<std::vector<Digest>> complete_index(catalog::Catalog& catalog, metadata::state::NamedManifest index);

}  // namespace kraken::migrations
