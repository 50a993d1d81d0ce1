#pragma once
// Bounds the transfers that run at once by their size. A few large ones fill a link. Small ones mostly wait for round
// trips and syncs, so many must overlap. Threads: one loop.

#include <cstdint>
#include <functional>
#include <vector>

#include "src/net/event.h"

namespace kraken::net {

class TransferSlots {
 public:
  static constexpr std::size_t kSmallAtOnce = 64;
  static constexpr std::uint64_t kSmallBytesMax = 256 << 10;

  explicit TransferSlots(std::size_t large_at_once) : large_(large_at_once, kWaitingMax) {}

  /// Waits for a slot, behind the earlier callers of its size class.
  Task<Semaphore::Permit> take(std::uint64_t bytes);
  /// Runs `step` in a slot for each index of `sizes`. It treats errors and cancellation as for_each_index does.
  Task<> for_each(std::vector<std::uint64_t> sizes, std::function<Task<>(std::size_t)> step);

 private:
  static constexpr std::size_t kWaitingMax = 1 << 16;

  Semaphore small_{kSmallAtOnce, kWaitingMax};
  Semaphore large_;
};

}  // namespace kraken::net
