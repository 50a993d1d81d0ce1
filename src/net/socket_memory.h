#pragma once
// What the kernel holds for a socket's sending side. Threads: any.

#include <cstdint>
#include <optional>

namespace kraken::net {

/// In bytes, with the kernel's overhead.
struct SendMemory {
  std::uint32_t limit = 0;
  std::uint32_t queued = 0;     // written and not yet acknowledged
  std::uint32_t at_device = 0;  // of those, in the queues below TCP
};

std::optional<SendMemory> send_memory(int fd);

}  // namespace kraken::net
