#pragma once
// Which blobs make room for another. Pure.

#include <cstdint>
#include <optional>
#include <vector>

#include "src/core/digest.h"

namespace kraken::agent {

struct Evictable {
  Digest digest;
  std::uint64_t bytes = 0;
  std::uint64_t last_use = 0;  // grows with each use; 0: none since the start
  std::int64_t used_at = 0;    // wall clock, as on disk: for those without a use since the start
};

/// Least recently used ones that have at least `bytes` together; none of them could stay. nullopt: not even all are
/// enough.
std::optional<std::vector<Digest>> choose_leaving(std::vector<Evictable> all, std::uint64_t bytes);

}  // namespace kraken::agent
