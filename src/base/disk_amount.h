#pragma once
// An amount of disk space, in bytes or as a percentage of a file system. Threads: plain value.

#include <cstdint>

namespace kraken {

struct DiskAmount {
  std::uint64_t bytes = 0;
  double percent = 0;  // in [0, 100); at most one of the two is set

  /// In bytes, on a file system of that size.
  std::uint64_t of(std::uint64_t total_bytes) const {
    return bytes + static_cast<std::uint64_t>(static_cast<double>(total_bytes) * percent / 100);
  }
  friend bool operator==(const DiskAmount&, const DiskAmount&) = default;
};

}  // namespace kraken
