// Blobs as clients push them here: each node has one store, whose bytes are taken for granted.
#pragma once

#include <optional>

#include "src/node/metadata/client.h"

namespace kraken::sim::whole {

/// The store of that node, for as long as the run lasts.
StoreId store_of(size_t node);
/// Lengths in bytes.
MetaInfo metainfo_of(const Digest& digest, uint64_t length, uint64_t piece_length);
/// Ends an upload to that node, whose arrival has returned this generation.
net::Task<metadata::BlobCommitted> commit_blob(metadata::Client& client, size_t node, metadata::PushId push,
                                               uint64_t generation, MetaInfo metainfo);
/// An upload to that node, from its beginning to its end; into the repository, if it is for one. `client` outlives it.
net::Task<metadata::BlobCommitted> push_blob(metadata::Client& client, size_t node, Digest digest, MetaInfo metainfo,
                                             std::optional<Repository> repository = std::nullopt);

}  // namespace kraken::sim::whole
