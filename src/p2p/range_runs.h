#pragma once
// The ranges that clients have requested of one blob, joined where they touch. Some clients read a whole blob that way.
// Pure. Threads: one owner.

#include "src/p2p/download.h"

namespace kraken::p2p {

class RangeRuns {
 public:
  /// Returns the run that now contains it.
  ByteRange add(ByteRange range) {
    std::erase_if(runs_, [&range](const ByteRange& run) {
      if (run.offset > range.end() || range.offset > run.end()) return false;
      const std::uint64_t first = std::min(run.offset, range.offset);
      range = {first, std::max(run.end(), range.end()) - first};
      return true;
    });
    if (runs_.size() == kRunsMax) runs_.erase(runs_.begin());
    return runs_.emplace_back(range);
  }

 private:
  static constexpr std::size_t kRunsMax = 32;
  std::vector<ByteRange> runs_;  // most recently used last
};

}  // namespace kraken::p2p
