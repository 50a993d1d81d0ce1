#pragma once
// The agents that have sent pieces of a download without piece hashes that came out wrong.
// A part of the scheduler (scheduler_impl.h).

#include <map>
#include <set>

#include "src/core/digest.h"
#include "src/core/peer.h"

namespace kraken::p2p {

class Suspects {
 public:
  void add(const Digest& digest, const std::set<PeerId>& senders) {
    if (by_blob_.size() >= kBlobsMax) by_blob_.erase(by_blob_.begin());
    by_blob_[digest].insert(senders.begin(), senders.end());
  }
  std::set<PeerId> of(const Digest& digest) const {
    return by_blob_.contains(digest) ? by_blob_.at(digest) : std::set<PeerId>();
  }
  void forget(const Digest& digest) { by_blob_.erase(digest); }

 private:
  static constexpr std::size_t kBlobsMax = 64;
  std::map<Digest, std::set<PeerId>> by_blob_;
};

}  // namespace kraken::p2p
