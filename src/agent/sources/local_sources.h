#pragma once
// Blobs that this host has whole: in the cache, or in memory on their way there. Threads: one owner each, on any loop.

#include "src/agent/cache/storage.h"
#include "src/registry/content/source.h"

namespace kraken::agent {

content::SourcePtr cached_source(Storage& storage, CachedBlob blob);
content::SourcePtr memory_source(std::shared_ptr<const std::string> content);

/// The beginning of `range`, checked against disk corruption. It is in `buffer` if `must_copy`.
net::Task<content::Slice> slice_of_file(Storage& storage, int fd, blob::PieceChecks& checks, http::Range range,
                                        std::span<char> buffer, bool must_copy);

}  // namespace kraken::agent
