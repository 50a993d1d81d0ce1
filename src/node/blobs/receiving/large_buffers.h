#pragma once
// The few large buffers that the bodies of a node share. With them the threads of an ingest wake each other once for
// many spans, and none stands still when another loses its core for some milliseconds.
// Private to src/node/blobs. Threads: any.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>

namespace kraken::blobs {

using Buffer = std::shared_ptr<char[]>;

/// Not filled. `alignment` is a power of two.
Buffer new_buffer(std::size_t bytes, std::size_t alignment);

/// REQUIRES: owned by a shared_ptr.
class LargeBuffers : public std::enable_shared_from_this<LargeBuffers> {
 public:
  static constexpr std::size_t kBytes = 4 << 20;
  static constexpr std::size_t kPerBodyMax = 6;

  /// Enough to keep so many ingest threads busy, within a sixteenth of the memory.
  static std::size_t count_for(std::size_t threads, std::uint64_t memory_bytes);
  explicit LargeBuffers(std::size_t count = kPerBodyMax);

  /// Null while all are out. It comes back when its last owner goes.
  Buffer take();
  /// Gives the memory of the free ones back to the system, unless one was taken since the last call.
  void trim();

 private:
  const Buffer memory_;
  std::mutex mutex_;  // of all below
  /// Taken in turn, so the memory that a body touches follows from its length, not from the timing of threads.
  std::deque<char*> free_;
  bool was_taken_ = false;
};

}  // namespace kraken::blobs
