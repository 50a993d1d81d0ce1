#pragma once
// A loop whose steps overlap. Unlike net::parallel, it makes each task only when its turn comes, and cancelling the
// caller cancels the steps that run. Threads: the caller's loop.

#include <functional>

#include "src/net/task.h"

namespace kraken::net {

/// Runs `step` for each index below `count`, at most `width` at a time. No step begins after the first error, which is
/// the result. All steps have ended when it returns.
Task<> for_each_index(std::size_t count, std::size_t width, std::function<Task<>(std::size_t)> step);

}  // namespace kraken::net
