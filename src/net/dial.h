#pragma once
// Outgoing connections and names.

#include <cstdint>
#include <string>
#include <vector>

#include "src/net/task.h"

namespace kraken::net {

class Resolver;

/// A connection to host:port (an address or a name) within `timeout` in all: non-blocking, TCP_NODELAY. kUnavailable with host and
/// port in the detail, also when time runs out. The wait of a patient resolver does not count.
///
/// Each address of a name gets its turn, as RFC 8305 has it: IPv4 and IPv6 in turn, the next one after 250 ms, or sooner where there
/// are so many that the last would come too late, or at once when one fails. The first that connects wins, the others are closed.
Task<Socket> dial(std::string host, std::uint16_t port, Duration timeout);
Task<Socket> dial(Resolver& names, std::string host, std::uint16_t port, Duration timeout);
/// The same, to these addresses of `host` only.
Task<Socket> dial(std::string host, std::vector<boost::asio::ip::address> addresses, std::uint16_t port, Duration timeout);

/// What was written and is not acknowledged for so long ends the connection. Without it TCP repeats itself at ever longer
/// intervals, so that after a partition of a minute a connection may rest for another one.
void limit_unacknowledged(Socket& socket, Duration limit);
/// Whether TCP is repeating bytes because the other side has not acknowledged them.
bool is_retransmitting(Socket& socket);

/// "host:port" taken apart; IPv6 as "[::1]:80". kInvalidArgument.
struct HostPort {
  std::string host;
  std::uint16_t port = 0;
};
Result<HostPort> parse_host_port(std::string_view text);

}  // namespace kraken::net
