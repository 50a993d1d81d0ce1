#pragma once
// What repositories store, over all shards. Threads: any loop.

#include "src/metadata/client.h"
#include "src/teams/messages.h"

namespace kraken::teams {

/// Each matching repository's bytes and manifests. Reads one row per repository that starts like the pattern.
net::Task<std::vector<Usage>> stored_in(metadata::Client& metadata, std::string pattern, metadata::Read read);

struct Garbage {
  std::map<std::string, std::uint64_t> bytes;  // by the repositories that had them
  bool is_complete = true;
};
/// The blobs that await garbage collection, as far as it gets within `limit`.
net::Task<Garbage> garbage_by_repository(metadata::Client& metadata, Duration limit);

}  // namespace kraken::teams
