#pragma once
// A directory to and from an artifact with one layer per file. Both return the manifest's digest. Blocks.
// Threads: not on a loop.

#include "tools/client/selection.h"
#include "tools/client/transfer.h"

namespace kraken::client {

/// Limits, paths and secrets (secrets.h) are checked before anything is sent.
Result<Digest> push_directory(const Transfer& transfer, const std::string& reference, const Selection& selection);
/// Replaces or removes the files that it wrote for other versions, and warns of any others. If it would have to replace
/// one of those without `overwrites`, it fails before it writes anything.
Result<Digest> pull_directory(const Transfer& transfer, const std::string& reference, const Selection& selection,
                              bool overwrites);

}  // namespace kraken::client
