#include "src/net/local_peer.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <cstring>
#include <fstream>
#include <tuple>

#include "src/base/file.h"

namespace kraken::net {
namespace {

/// One end of a connection, as the kernel lists it.
struct SocketEnd {
  std::uint8_t family = AF_INET;
  std::array<std::uint32_t, 4> address{};  // in network order; IPv4 has one word
  std::uint16_t port = 0;
};

/// An IPv4 address that IPv6 has mapped counts as IPv4.
SocketEnd socket_end(const boost::asio::ip::tcp::endpoint& endpoint) {
  namespace ip = boost::asio::ip;
  const ip::address address = endpoint.address();
  const ip::address_v6 v6 = address.is_v4() ? ip::make_address_v6(ip::v4_mapped, address.to_v4()) : address.to_v6();
  SocketEnd end{.family = AF_INET6, .port = endpoint.port()};
  std::memcpy(end.address.data(), v6.to_bytes().data(), sizeof end.address);
  if (v6.is_v4_mapped()) end = {.family = AF_INET, .address = {end.address.back(), 0, 0, 0}, .port = end.port};
  return end;
}

/// Sends the first `bytes` of `request`; the kernel responds within that call. kNotFound: it responded with an error.
template <class Response, class Request>
Result<Response> ask_kernel(int protocol, std::uint16_t type, const Request& request, std::size_t bytes) {
  struct {
    nlmsghdr head;
    Request body;
  } sent{};
  sent.head.nlmsg_len = static_cast<std::uint32_t>(sizeof(nlmsghdr) + bytes);
  sent.head.nlmsg_type = type;
  sent.head.nlmsg_flags = NLM_F_REQUEST;
  sent.body = request;
  struct {
    nlmsghdr head;
    Response body;
    std::array<char, 1024> attributes;
  } received{};
  const UniqueFd kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol));
  if (!kernel || ::send(kernel.get(), &sent, sent.head.nlmsg_len, 0) < 0 ||
      ::recv(kernel.get(), &received, sizeof received, 0) < 0)
    return fail(Code::kIo, "netlink is not available");
  if (received.head.nlmsg_type == NLMSG_ERROR) return fail(Code::kNotFound, "no such entry");
  return received.body;
}

std::optional<std::uint32_t> socket_owner(const SocketEnd& client, const SocketEnd& server) {
  constexpr std::uint32_t kLoopbackInterface = 1;  // also finds sockets that are bound to no interface
  inet_diag_req_v2 request{};
  request.sdiag_family = client.family;
  request.sdiag_protocol = IPPROTO_TCP;
  request.id.idiag_sport = htons(client.port);
  request.id.idiag_dport = htons(server.port);
  std::memcpy(request.id.idiag_src, client.address.data(), sizeof client.address);
  std::memcpy(request.id.idiag_dst, server.address.data(), sizeof server.address);
  request.id.idiag_if = kLoopbackInterface;
  request.id.idiag_cookie[0] = request.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  const auto found = ask_kernel<inet_diag_msg>(NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, request, sizeof request);
  // A socket that its process has closed has no inode, and may report root. For one that is gone, sock_diag reports a
  // listener on its port.
  if (!found || found->idiag_inode == 0) return std::nullopt;
  const int state = found->idiag_state;
  if (state != TCP_ESTABLISHED && state != TCP_FIN_WAIT1 && state != TCP_FIN_WAIT2) return std::nullopt;
  return found->idiag_uid;
}

/// In a user namespace, the ID that stands for every account without a mapping.
std::optional<std::uint32_t> unmapped_account() {
  std::uint64_t inside = 0, outside = 0, count = 0;
  std::ifstream map("/proc/self/uid_map");
  if (map >> inside >> outside >> count && count == UINT32_MAX) return std::nullopt;
  std::uint32_t overflow = 65534;
  std::ifstream setting("/proc/sys/kernel/overflowuid");
  if (std::uint32_t configured = 0; setting >> configured) overflow = configured;
  return overflow;
}

}  // namespace

bool is_from_this_host(const Socket& socket) {
  boost::system::error_code ec;
  const auto endpoint = socket.remote_endpoint(ec);
  if (ec || endpoint.address().is_loopback()) return true;
  const SocketEnd peer = socket_end(endpoint);
  const bool is_v4 = peer.family == AF_INET;
  struct RouteRequest {
    rtmsg route;
    rtattr destination;
    std::array<std::uint32_t, 4> address;
  } request{};
  request.route.rtm_family = peer.family;
  request.route.rtm_dst_len = is_v4 ? std::uint8_t{32} : std::uint8_t{128};
  request.destination.rta_type = RTA_DST;
  request.destination.rta_len = static_cast<std::uint16_t>(sizeof(rtattr) + (is_v4 ? 4U : 16U));
  request.address = peer.address;
  const auto route =
      ask_kernel<rtmsg>(NETLINK_ROUTE, RTM_GETROUTE, request, sizeof(rtmsg) + request.destination.rta_len);
  return route ? route->rtm_type == RTN_LOCAL : route.error().code != Code::kNotFound;
}

std::optional<std::uint32_t> peer_account(const Socket& socket) {
  static const std::optional<std::uint32_t> unmapped = unmapped_account();
  boost::system::error_code remote_error, local_error;
  const SocketEnd client = socket_end(socket.remote_endpoint(remote_error));
  const SocketEnd server = socket_end(socket.local_endpoint(local_error));
  if (remote_error || local_error) return std::nullopt;
  const auto owner = socket_owner(client, server);
  // After a reset, that may be the owner of a new connection between the same ports.
  std::ignore = socket.remote_endpoint(remote_error);
  if (remote_error || owner == unmapped) return std::nullopt;
  return owner;
}

}  // namespace kraken::net
