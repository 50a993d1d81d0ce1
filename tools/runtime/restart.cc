#include "tools/runtime/restart.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <csignal>

#include "src/base/file.h"

namespace kraken::tools::runtime {

Result<> restart_runtime(const std::string& socket) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (socket.copy(address.sun_path, sizeof address.sun_path - 1) < socket.size())
    return fail_errno(ENAMETOOLONG, socket);
  const UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::getsockopt(fd.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
    return fail_errno(errno, "connect to " + socket);
  if (peer.pid <= 1)
    return fail(Code::kUnsupported,
                "the process behind {} is systemd or outside this pod; restart the runtime yourself", socket);
  if (::kill(peer.pid, SIGTERM) != 0) return fail_errno(errno, "restart the runtime");
  return {};
}

}  // namespace kraken::tools::runtime
