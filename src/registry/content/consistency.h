#pragma once
// How a read behaves without a quorum, and what its result then says about its age. Threads: any.

#include <cstdint>
#include <optional>

#include "src/base/clock.h"

namespace kraken::content {

enum class Consistency : std::uint8_t {
  kConfigured,     // as `node.tags` or `agent.tags` says
  kStrict,         // linearizable, or kUnavailable
  kWithoutQuorum,  // linearizable if a quorum forms in time, and otherwise what some replica has
  kStale,          // what some replica has
  kUpstream,       // what the upstream has under a tag that hides it
};

/// Describes a response that no quorum, or no backend, has confirmed.
struct Staleness {
  std::optional<Duration> age;  // since it was last known to be current; none: not since the process started
  std::uint64_t index = 0;      // up to which the replica has applied the log
  bool remembered = false;      // by an agent, which has no index
  bool is_backends = false;     // the catalog is current, but a backend has not confirmed its part

  static Staleness of_backend(std::optional<Duration> age) { return {.age = age, .is_backends = true}; }
};

}  // namespace kraken::content
