#pragma once
// The one type for bytes that are read once, in order: the body of a request, an upload, or an object of a backup.
// Threads: one caller, and one call at a time.

#include <functional>
#include <span>

#include "src/net/task.h"

namespace kraken::http {

/// Writes at least one byte to the start of `into`, and returns how many. It returns 0 only at the proper end; an early
/// end is an error.
using BodyReader = std::function<net::Task<std::size_t>(std::span<char> into)>;

}  // namespace kraken::http
