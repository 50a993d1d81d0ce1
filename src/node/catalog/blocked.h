#pragma once
// Tells listings whether a block keeps an image from being pulled whole. Threads: any loop.

#include "src/node/metadata/client.h"

namespace kraken::catalog {

/// Returns what a client is told about the first blocked part of the image: its manifest, a platform or a layer. Empty
/// if there is none. It asks no backend, so it misses the layers of platforms that were never cached.
net::Task<std::string> why_blocked(metadata::Client& client, Repository repository, Digest root);

}  // namespace kraken::catalog
