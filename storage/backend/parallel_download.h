#pragma once
// Reads ranges ahead of a download's first connection, and hands the bytes out in order. Whatever no range delivers
// comes from an ordinary stream, so a service without ranges keeps its one connection. Threads: one loop.

#include "storage/backend/backend.h"

namespace kraken::backend {

struct ParallelSource {
  using Opening = net::Task<std::unique_ptr<Download>>;
  // Offsets count from the download's first byte.
  std::function<Opening(std::uint64_t offset)> open;
  std::function<Opening(std::uint64_t offset, std::uint64_t length)> open_range;
  std::uint32_t connections_max = 1;
  Duration latency{};  // of the first response
};

/// Behaves like `first` until Download::read_ahead is called. Returns `first` itself if that is short.
std::unique_ptr<Download> in_parallel(std::unique_ptr<Download> first, ParallelSource source);

}  // namespace kraken::backend
