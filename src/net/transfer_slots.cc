#include "src/net/transfer_slots.h"

#include "src/net/each.h"

namespace kraken::net {
namespace {

struct SlottedLoop {
  TransferSlots& slots;
  std::vector<std::uint64_t> sizes;
  std::function<Task<>(std::size_t)> step;
  Result<> result = {};

  Task<> run(std::size_t index) {
    KR_CO_TRY(const auto slot, co_await slots.take(sizes[index]));
    KR_CO_CHECK(result);
    auto done = co_await step(index);
    if (result) result = std::move(done);
    co_return result;
  }
};

}  // namespace

Task<Semaphore::Permit> TransferSlots::take(std::uint64_t bytes) {
  constexpr Duration kUntilCancelled = std::chrono::days(365);  // Those ahead have their own timeouts.
  return (bytes <= kSmallBytesMax ? small_ : large_).acquire(kUntilCancelled);
}

Task<> TransferSlots::for_each(std::vector<std::uint64_t> sizes, std::function<Task<>(std::size_t)> step) {
  SlottedLoop loop{*this, std::move(sizes), std::move(step)};
  co_return co_await for_each_index(loop.sizes.size(), kSmallAtOnce, std::bind_front(&SlottedLoop::run, &loop));
}

}  // namespace kraken::net
