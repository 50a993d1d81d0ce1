#pragma once
// The templates of task.h.
//
// Asio's co_spawn takes seconds to compile. So whatever starts a coroutine is written once, for Task<>, in a .cc file,
// and its template for other types only carries the value past it with `keep`.

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <exception>
#include <optional>

#include "src/net/task.h"

namespace kraken::net {

/// The completion token of our coroutines: what Asio would throw comes first in the tuple.
inline constexpr boost::asio::as_tuple_t<boost::asio::use_awaitable_t<>> kTuple{};

namespace detail {

/// Every coroutine thread starts with this frame: after a cancellation awaits go on giving values instead of throwing.
/// The result goes to `out`, which outlives the task, because Asio could only carry what has a default.
boost::asio::awaitable<void> quiet(Task<> task, std::optional<Result<>>& out);

/// What a finished coroutine gave. An aborted start is kCancelled; any other exception goes on.
Result<> outcome(std::exception_ptr exception, std::optional<Result<>> result);

/// Runs `task` and moves its value to `value`, which outlives the task.
template <class T>
Task<> keep(Task<T> task, std::optional<T>& value) {
  auto result = co_await std::move(task);
  if (!result) co_return std::unexpected(std::move(result).error());
  value.emplace(*std::move(result));
  co_return Result<>();
}

}  // namespace detail

template <class T>
Result<T> block_on(Executor executor, Task<T> task) {
  std::optional<T> value;
  KR_CHECK(block_on(std::move(executor), detail::keep(std::move(task), value)));
  return *std::move(value);
}

}  // namespace kraken::net
