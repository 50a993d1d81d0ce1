#pragma once
// What the kernel knows about the other end of an accepted connection. Threads: the socket's loop. Nothing here waits.

#include <cstdint>
#include <optional>

#include "src/net/task.h"

namespace kraken::net {

/// Whether the other end has one of this host's addresses. Also true if that cannot be found out.
bool is_from_this_host(const Socket& socket);

/// The user ID that owns the other end. None if that is on another host, has been closed, or belongs to an account
/// that this process's user namespace does not map.
std::optional<std::uint32_t> peer_account(const Socket& socket);

}  // namespace kraken::net
