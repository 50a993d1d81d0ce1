#pragma once
// What repositories store, over all shards. Threads: any loop.

#include "src/api/messages/teams.h"
#include "src/node/metadata/client.h"

namespace kraken::teams {

/// Each matching repository's bytes and manifests. Reads one row per repository that starts like the pattern.
net::Task<std::vector<Usage>> stored_in(metadata::Client& metadata, std::string pattern, metadata::Read read);

struct Garbage {
  std::map<std::string, std::uint64_t> bytes;  // by repository
  std::uint64_t blobs = 0;
};
/// The matching repositories' unreferenced blobs.
net::Task<Garbage> garbage_in(metadata::Client& metadata, std::string pattern, metadata::Read read);

}  // namespace kraken::teams
