#pragma once
// A set of digests at eight bytes each, so that millions fit in memory. Two digests with the same 64-bit hash count as
// one; among ten million, the chance of any such pair is three in a million. Threads: one owner.

#include <algorithm>
#include <deque>

#include "src/base/rng.h"
#include "src/core/digest.h"

namespace kraken::backup {

class DigestSet {
 public:
  void insert(const Digest& digest) {
    hashes_.push_back(hash(digest));
    if (hashes_.size() > sorted_ + sorted_ / 2 + 4096) seal();
  }
  /// Makes all insertions visible to contains().
  void seal() {
    if (sorted_ == hashes_.size()) return;
    std::sort(hashes_.begin(), hashes_.end());
    hashes_.erase(std::unique(hashes_.begin(), hashes_.end()), hashes_.end());
    sorted_ = hashes_.size();
  }
  bool contains(const Digest& digest) const {
    return std::binary_search(hashes_.begin(), hashes_.begin() + static_cast<std::ptrdiff_t>(sorted_), hash(digest));
  }
  /// As of the last seal().
  std::size_t size() const { return sorted_; }

 private:
  std::size_t hash(const Digest& digest) const { return std::hash<std::string>()(salt_ + std::string(digest.raw())); }

  std::string salt_ = std::to_string(random_seed());  // so that a client cannot prepare a collision
  std::deque<std::size_t> hashes_;
  std::size_t sorted_ = 0;
};

}  // namespace kraken::backup
