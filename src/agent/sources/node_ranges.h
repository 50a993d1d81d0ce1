#pragma once
// NodeRanges: those of a client's ranges that come from a node and not as pieces. Close neighbours share a request, and
// several requests run at once. Threads: one owner, on any loop.

#include <deque>
#include <span>

#include "src/p2p/download.h"

namespace kraken::agent {

class NodeRanges {
 public:
  /// `ranges` ascend. `download` outlives it.
  NodeRanges(p2p::Download& download, const std::vector<p2p::ByteRange>& ranges);

  /// Bytes from `offset` on; empty if that is in none of the ranges. Valid until the next call. Offsets must ascend.
  net::Task<std::string_view> at(std::uint64_t offset);

 private:
  struct Part {
    p2p::ByteRange range;
    std::string content = {};  // empty until fetched
  };
  p2p::Download& download_;
  std::deque<Part> parts_;
};

}  // namespace kraken::agent
