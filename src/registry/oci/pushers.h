#pragma once
// Copy tools read a manifest to learn whether they can skip its push. They must not take an upstream's image for one
// that the cluster has (docs/design/cache.md). Threads: pure functions.

#include "http/headers.h"

namespace kraken::registry {

/// The User-Agent of `kraken push`.
inline constexpr const char* kPushAgent = "kraken-push";

enum class ReadPurpose : std::uint8_t {
  kPull,
  kPush,    // It sees only what the cluster owns.
  kEither,  // The cluster takes a cached image as its own before it responds.
};

/// Tells why a client reads a manifest from a node.
ReadPurpose purpose_of(const http::Operation& read);

}  // namespace kraken::registry
