// Makes a program connect to a cluster's loopback subnet from .253 of that subnet. The kernel would choose 127.0.0.1,
// which nodes exempt from client certificates.
//   LD_PRELOAD=libremote_client.so kraken status --host 127.70.1.1
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <cstring>

namespace {

constexpr std::uint32_t kClientHost = 253;

/// Datagram sockets are left alone, because the product connects them to learn its own address.
bool is_stream(int fd) {
  int type = 0;
  socklen_t size = sizeof(type);
  return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_STREAM;
}

void bind_in_subnet(int fd, const sockaddr* target) {
  sockaddr_in address{};
  std::memcpy(&address, target, sizeof(address));
  const std::uint32_t host = ntohl(address.sin_addr.s_addr);
  const bool is_cluster = host >> 24 == 127 && ((host >> 16) & 0xffU) != 0;
  if (!is_cluster || !is_stream(fd)) return;
  address.sin_addr.s_addr = htonl((host & 0xffffff00U) | kClientHost);
  address.sin_port = 0;
  const int on = 1;
  setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on));
  // This fails for a socket that is already bound, which then keeps its address.
  static_cast<void>(bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)));
}

}  // namespace

extern "C" int connect(int fd, const sockaddr* address, socklen_t length) {
  static const auto real = reinterpret_cast<int (*)(int, const sockaddr*, socklen_t)>(dlsym(RTLD_NEXT, "connect"));
  if (address != nullptr && length >= sizeof(sockaddr_in) && address->sa_family == AF_INET) bind_in_subnet(fd, address);
  return real(fd, address, length);
}
