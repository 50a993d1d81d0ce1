#pragma once
// A directory to and from an artifact with one layer per file. Both return the manifest's digest. Blocks.
// Threads: not on a loop.

#include "src/client/transfer.h"

namespace kraken::client {

/// `include`: as for artifact::is_included. Limits and paths are checked before any file is read.
Result<Digest> push_directory(const Transfer& transfer, const std::string& reference,
                              const std::vector<std::string>& include);
/// Leaves other files in the directory alone.
Result<Digest> pull_directory(const Transfer& transfer, const std::string& reference,
                              const std::vector<std::string>& include);

}  // namespace kraken::client
