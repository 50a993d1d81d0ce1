#include "src/agent/cache/eviction.h"

#include <algorithm>
#include <tuple>

namespace kraken::agent {

std::optional<std::vector<Digest>> choose_leaving(std::vector<Evictable> all, std::uint64_t bytes) {
  std::ranges::sort(all, {},
                    [](const Evictable& blob) { return std::tuple(blob.last_use, blob.used_at, blob.digest); });
  std::uint64_t sum = 0;
  std::size_t count = 0;
  while (sum < bytes && count < all.size()) sum += all[count++].bytes;
  if (sum < bytes) return std::nullopt;
  // A large one at the end may make smaller ones before it needless: the latest used of those stay.
  std::vector<Digest> leaving;
  for (std::size_t i = count; i-- > 0;) {
    if (sum - all[i].bytes >= bytes) {
      sum -= all[i].bytes;
    } else {
      leaving.push_back(all[i].digest);
    }
  }
  std::ranges::reverse(leaving);
  return leaving;
}

}  // namespace kraken::agent
