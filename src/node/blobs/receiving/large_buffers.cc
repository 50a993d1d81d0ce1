#include "src/node/blobs/receiving/large_buffers.h"

#include <sys/mman.h>

#include <algorithm>
#include <new>
#include <utility>

namespace kraken::blobs {
namespace {

constexpr std::size_t kHugePageBytes = 2 << 20;

}  // namespace

Buffer new_buffer(std::size_t bytes, std::size_t alignment) {
  const std::align_val_t aligned{alignment};
  return {new (aligned) char[bytes], [aligned](char* ended) { ::operator delete[](ended, aligned); }};
}

std::size_t LargeBuffers::count_for(std::size_t threads, std::uint64_t memory_bytes) {
  return std::clamp<std::uint64_t>(memory_bytes / 16 / kBytes, 1, std::max(kPerBodyMax, threads * 3 / 2));
}

LargeBuffers::LargeBuffers(std::size_t count) : memory_(new_buffer(count * kBytes, kHugePageBytes)) {
  ::madvise(memory_.get(), count * kBytes, MADV_HUGEPAGE);  // where the kernel has none, small pages do
  for (std::size_t i = 0; i < count; ++i) free_.push_back(memory_.get() + i * kBytes);
}

Buffer LargeBuffers::take() {
  std::unique_lock lock(mutex_);
  if (free_.empty()) return nullptr;
  char* const taken = free_.front();
  free_.pop_front();
  was_taken_ = true;
  lock.unlock();
  return {taken, [self = shared_from_this()](char* ended) {
            const std::scoped_lock returning(self->mutex_);
            self->free_.push_back(ended);
          }};
}

void LargeBuffers::trim() {
  const std::scoped_lock lock(mutex_);
  if (std::exchange(was_taken_, false)) return;
  for (char* const buffer : free_) ::madvise(buffer, kBytes, MADV_DONTNEED);
}

}  // namespace kraken::blobs
