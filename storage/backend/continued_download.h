#pragma once
// A service may send less than the range that was requested (RFC 9110, section 15.3.7). This asks for the rest.
// Threads: one loop.

#include <cstdint>
#include <functional>
#include <memory>

#include "storage/backend/backend.h"

namespace kraken::backend {

/// Opens the download without its first `skipped` bytes.
using Reopen = std::function<net::Task<std::unique_ptr<Download>>(std::uint64_t skipped)>;

/// `length` bytes, or by default all to the end of the object.
net::Task<std::unique_ptr<Download>> open_whole(Reopen open, std::uint64_t length = UINT64_MAX);

}  // namespace kraken::backend
