#pragma once
// The bytes of a repository's manifests, configurations and layers, each counted once. Threads: any loop.

#include <atomic>

#include "src/base/ttl_cache.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

struct RepositorySize {
  std::uint64_t bytes = 0;  // without an upstream's layers that were never fetched
  bool is_complete = true;  // else the scan reached its limit, and `bytes` is a lower bound
};

class RepositorySizes {
 public:
  /// The client outlives it.
  explicit RepositorySizes(metadata::Client& metadata) : metadata_(metadata) {}
  /// Scans for up to ten seconds, and reuses the result for 50 times as long as that took. kOverloaded.
  net::Task<RepositorySize> of(Repository repository);

 private:
  metadata::Client& metadata_;
  TtlCache<RepositorySize> recent_{CacheKind::kRepositorySizes};
  std::atomic<int> scans_{0};
};

}  // namespace kraken::upkeep
