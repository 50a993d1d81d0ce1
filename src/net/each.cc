#include "src/net/each.h"

#include <algorithm>
#include <boost/asio/this_coro.hpp>

#include "src/net/scope.h"

namespace kraken::net {
namespace {

struct IndexLoop {
  std::size_t count;
  std::function<Task<>(std::size_t)> step;
  std::size_t next = 0;
  Result<> result = {};

  Task<> take_turns() {
    while (result && next < count) {
      auto done = co_await step(next++);
      if (result) result = std::move(done);
    }
    co_return Result<>();
  }
};

}  // namespace

Task<> for_each_index(std::size_t count, std::size_t width, std::function<Task<>(std::size_t)> step) {
  constexpr Duration kUntilCancelled = std::chrono::days(365);
  IndexLoop loop{count, std::move(step)};
  Scope scope(co_await boost::asio::this_coro::executor);
  for (std::size_t i = 0; i < std::min(count, width); ++i) scope.spawn("net.for_each_index", loop.take_turns());
  KR_CO_CHECK(co_await scope.stop(kUntilCancelled));
  co_return loop.result;
}

}  // namespace kraken::net
