#include "src/net/socket_memory.h"

#include <linux/sock_diag.h>
#include <sys/socket.h>

#include <array>

namespace kraken::net {

std::optional<SendMemory> send_memory(int fd) {
  std::array<std::uint32_t, SK_MEMINFO_VARS> memory{};
  socklen_t size = sizeof memory;
  if (::getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory.data(), &size) != 0) return std::nullopt;
  return SendMemory{.limit = memory[SK_MEMINFO_SNDBUF],
                    .queued = memory[SK_MEMINFO_WMEM_QUEUED],
                    .at_device = memory[SK_MEMINFO_WMEM_ALLOC]};
}

}  // namespace kraken::net
