#pragma once
// A body into an upload: while one buffer is hashed and one written on the ingest threads, the next one is read from the
// network, so that network, processor and disk work at once. A long body goes through the node's large buffers; while those are out,
// it has at most four of its own, of one span each.
// Private to src/node/blobs. Threads: one loop, the one it is awaited on.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "src/node/blobs/receiving/large_buffers.h"
#include "src/node/blobs/peers.h"
#include "src/net/file_pool.h"
#include "src/net/task.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

struct Ingest {
  net::FilePool& pool;
  std::shared_ptr<LargeBuffers> large_buffers;
  std::shared_ptr<blob::Upload> upload;
  /// Kept until the last write has ended, which may be after a cancelled call returned.
  std::shared_ptr<void> lease;
  /// On a thread of the pool, whenever more bytes are written and hashed: how many by now. May be empty.
  std::function<void(std::uint64_t bytes)> grown;
  std::size_t span_bytes = 512u << 10;   // at most LargeBuffers::kBytes
  std::uint64_t bytes_max = UINT64_MAX;  // of the whole upload; kTooLarge beyond
};

/// Appends until the body ends, or exactly `length` bytes: kInvalidArgument if it ends before. Returns the bytes appended.
net::Task<std::uint64_t> ingest(Ingest to, std::optional<std::uint64_t> length, http::BodyReader body);

/// Fills the buffer, short only at the end of the body.
net::Task<std::size_t> fill(std::span<char> into, http::BodyReader body);
/// Reads and drops `bytes` bytes.
net::Task<void> skip(std::uint64_t bytes, http::BodyReader body);
/// Reads and drops all of it.
net::Task<void> skip_all(http::BodyReader body);

}  // namespace kraken::blobs
