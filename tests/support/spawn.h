#pragma once
// Coroutines on an io_context that the test drives itself, without threads.

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>

#include "src/net/task.h"

namespace kraken::net {

/// An exception of `body` leaves the call that runs the context.
inline void spawn_on(boost::asio::io_context& context, boost::asio::awaitable<void> body) {
  boost::asio::co_spawn(context, std::move(body), [](std::exception_ptr exception) {
    if (exception) std::rethrow_exception(exception);
  });
}

/// Runs the context until it has no more work, and returns what `task` gave.
template <class T>
Result<T> run_to_end(boost::asio::io_context& context, Task<T> task) {
  Result<T> result = fail(Code::kInternal, "the task did not end");
  spawn_on(context, [](Task<T> started, Result<T>& out) -> boost::asio::awaitable<void> {
    out = co_await std::move(started);
  }(std::move(task), result));
  context.restart();
  context.run();
  return result;
}

}  // namespace kraken::net
