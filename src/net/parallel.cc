#include "src/net/parallel.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <exception>
#include <memory>

namespace kraken::net {

namespace asio = boost::asio;

namespace {

struct ParallelSteps {
  std::vector<asio::awaitable<void>> steps;
  std::size_t next = 0;
  std::size_t running = 0;
  bool cancelled = false;
  std::exception_ptr exception;
};

/// Takes one step after the other until none is left.
asio::awaitable<void> take_steps(std::shared_ptr<ParallelSteps> all) {
  while (all->next < all->steps.size() && !all->cancelled) {
    asio::awaitable<void> step = std::move(all->steps[all->next++]);
    co_await std::move(step);
  }
}

}  // namespace

asio::awaitable<void> detail::run_parallel(std::vector<asio::awaitable<void>> steps, std::size_t width) {
  if (steps.empty()) co_return;
  auto all = std::make_shared<ParallelSteps>();
  all->steps = std::move(steps);
  const asio::any_io_executor executor = co_await asio::this_coro::executor;
  auto cancellation = co_await asio::this_coro::cancellation_state;
  if (cancellation.slot().is_connected())
    cancellation.slot().assign([all](asio::cancellation_type) { all->cancelled = true; });
  const auto start = [all, executor, width](auto handler) {
    using Handler = decltype(handler);
    auto done = std::make_shared<Handler>(std::move(handler));
    all->running = std::min(width, all->steps.size());
    for (std::size_t i = 0, workers = all->running; i < workers; ++i) {
      asio::co_spawn(executor, take_steps(all), [all, executor, done](std::exception_ptr exception) {
        if (exception && !all->exception) all->exception = exception;
        if (--all->running > 0) return;
        asio::post(executor, [done] { std::move (*done)(); });
      });
    }
  };
  co_await asio::async_initiate<const asio::use_awaitable_t<>, void()>(start, asio::use_awaitable);
  // The cancellation slot still holds `all`, and steps that never started must not outlive what they refer to.
  all->steps.clear();
  if (all->exception) std::rethrow_exception(all->exception);
}

}  // namespace kraken::net
