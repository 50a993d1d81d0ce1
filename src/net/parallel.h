#pragma once
// Several tasks at once on the caller's loop, at most `width` at a time; ends when all have.
// Cancelling the caller lets the tasks that run come to their own deadlines and starts no further ones.

#include <utility>
#include <vector>

#include "src/net/task.h"

namespace kraken::net {

namespace detail {

boost::asio::awaitable<void> run_parallel(std::vector<boost::asio::awaitable<void>> steps, std::size_t width);

template <class T>
boost::asio::awaitable<void> store_result(Task<T> task, Result<T>& result) {
  result = co_await std::move(task);
}

}  // namespace detail

/// The results in the order of the tasks; those that were never started are kCancelled.
template <class T>
boost::asio::awaitable<std::vector<Result<T>>> parallel(std::vector<Task<T>> tasks, std::size_t width) {
  std::vector<Result<T>> results;
  results.reserve(tasks.size());  // the steps refer to its elements
  std::vector<boost::asio::awaitable<void>> steps;
  for (Task<T>& task : tasks) {
    results.push_back(std::unexpected(Error{Code::kCancelled, "not started"}));
    steps.push_back(detail::store_result(std::move(task), results.back()));
  }
  co_await detail::run_parallel(std::move(steps), width);
  co_return results;
}

}  // namespace kraken::net
