#include "src/net/congestion.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <string_view>

namespace kraken::net {

void choose_congestion_control(int fd, const boost::asio::ip::address& address) {
  if (!address.is_loopback()) return;
  // BBR sets a timer for every packet, also where there is no link to fill, as between an agent and its host's
  // runtime. That more than halves the rate. Reno sets none, every kernel has it, and everybody may choose it.
  constexpr std::string_view kUnpaced = "reno";
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, kUnpaced.data(), kUnpaced.size());
}

}  // namespace kraken::net
