#pragma once
// How work that can wait, such as deleting a million manifests, gives way to pushes: while clients push it goes in
// short steps, each followed by a rest. Threads: plain functions.

#include <algorithm>
#include <cstdint>
#include <functional>

#include "src/base/clock.h"

namespace kraken::tasks {

/// When a push last put a blob on this node. Called from any loop.
using PushedAt = std::function<MonotonicTime()>;

inline constexpr Duration kRestForPushes = std::chrono::milliseconds(250);

inline bool clients_push(const PushedAt& pushed_at) {
  return system_clock().monotonic() - pushed_at() < std::chrono::milliseconds(500);
}

/// The tasks of a short step. Two are too few for a push to notice. They double with each hour for which the work has
/// not come to its end, so that garbage goes as fast as it comes also where pushes never stop.
constexpr std::uint32_t short_step(Duration behind, std::uint32_t most) {
  const auto hours = std::clamp<Duration::rep>(behind / std::chrono::hours(1), 0, 16);
  return std::min(2U << hours, most);
}

}  // namespace kraken::tasks
