#pragma once
// Which blobs an eviction may take.

#include <cstdint>

namespace kraken::blobs {

/// Manifests and the like: they make no room, and a pull asks for them first.
inline constexpr std::uint64_t kSmallBlobBytes = 64 << 10;

struct Evictable {
  bool durable = true;  // those that durable backends have
  bool cached = false;  // those that only an upstream has
  bool small = false;   // also small cached ones, such as manifests
};

inline constexpr Evictable kAnyBlob{.cached = true, .small = true};

}  // namespace kraken::blobs
