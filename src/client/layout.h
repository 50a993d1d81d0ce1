#pragma once
// An OCI image layout to and from a registry. Both return the manifest's digest. Blocks.
// Threads: not on a loop.

#include "src/client/transfer.h"

namespace kraken::client {

bool is_layout(const std::filesystem::path& directory);

Result<Digest> push_layout(Transfer transfer, const std::string& reference);
Result<Digest> pull_layout(Transfer transfer, const std::string& reference);

}  // namespace kraken::client
