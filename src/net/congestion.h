#pragma once
// Which congestion control a connection has: the host's choice, unless it never leaves the host. Threads: any.

#include <boost/asio/ip/address.hpp>

namespace kraken::net {

/// For a socket that will listen on `address`, or dial it. REQUIRES: it does neither yet, since a connection that has
/// begun under BBR stays paced.
void choose_congestion_control(int fd, const boost::asio::ip::address& address);

}  // namespace kraken::net
