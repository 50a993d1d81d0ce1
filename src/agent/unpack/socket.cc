#include "src/agent/unpack/socket.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

namespace kraken::unpack {

net::Task<LocalSocket> connect_to(std::string path) {
  if (path.size() >= sizeof(sockaddr_un::sun_path))
    co_return fail(Code::kUnavailable, "the path of the socket {} is too long", path);
  LocalSocket socket(co_await boost::asio::this_coro::executor);
  const boost::asio::local::stream_protocol::endpoint endpoint(path);
  const auto [ec] = co_await socket.async_connect(endpoint, net::kTuple);
  if (!ec) co_return socket;
  const Error error = net::error_of(ec, "connect to " + path);
  co_return std::unexpected(error.code == Code::kCancelled ? error : error.as(Code::kUnavailable));
}

Result<std::string> find_socket() {
  const auto exists = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  std::vector<std::string> places{"/run/k3s/containerd/containerd.sock", "/run/crio/crio.sock"};
  const std::string docker = "/run/docker.sock";
  const std::string containerd = kContainerdSocket;
  // Docker brings a containerd, but does not use the images that CRI pulls there. A kubelet does.
  const bool has_kubelet = exists("/var/lib/kubelet");
  places.insert(places.end(), {has_kubelet ? containerd : docker, has_kubelet ? docker : containerd});
  if (const auto found = std::ranges::find_if(places, exists); found != places.end()) return *found;
  return fail(Code::kNotFound, "no runtime's socket is at {}; start the runtime, or pass --socket",
              fmt::join(places, ", "));
}

net::Task<std::filesystem::path> root_behind(std::string path) {
  KR_CO_TRY(LocalSocket socket, co_await connect_to(std::move(path)));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket.native_handle(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) co_return "/";
  const std::string root = fmt::format("/proc/{}/root/", peer.pid);  // 0 if it is outside this PID namespace
  co_return ::access(root.c_str(), X_OK) == 0 ? root : "/";
}

}  // namespace kraken::unpack
