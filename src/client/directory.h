#pragma once
// A directory to and from an artifact with one layer per file. Both return the manifest's digest. Blocks.
// Threads: not on a loop.

#include "src/client/selection.h"
#include "src/client/transfer.h"

namespace kraken::client {

/// Limits and paths are checked before any file is read.
Result<Digest> push_directory(const Transfer& transfer, const std::string& reference, const Selection& selection);
/// Removes the files that it wrote for other versions, and warns of any others.
Result<Digest> pull_directory(const Transfer& transfer, const std::string& reference, const Selection& selection);

}  // namespace kraken::client
