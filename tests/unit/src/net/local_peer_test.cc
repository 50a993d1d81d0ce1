#include "src/net/local_peer.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

namespace kraken::net {
namespace {

struct LoopbackConnection {
  /// Both are IP addresses.
  LoopbackConnection(const char* listening, const char* dialled) {
    namespace ip = boost::asio::ip;
    ip::tcp::acceptor acceptor(context, ip::tcp::endpoint(ip::make_address(listening), 0));
    client.connect(ip::tcp::endpoint(ip::make_address(dialled), acceptor.local_endpoint().port()));
    acceptor.accept(server);
  }

  boost::asio::io_context context;
  Socket client{context}, server{context};
};

TEST(LocalPeer, TheOwnerIsFoundInEveryAddressFamily) {
  for (const auto& [listening, dialled] : {std::pair<const char*, const char*>("127.0.0.1", "127.0.0.1"),
                                           {"::1", "::1"},
                                           {"127.0.0.1", "::ffff:127.0.0.1"},
                                           {"::ffff:127.0.0.1", "127.0.0.1"}}) {
    LoopbackConnection connection(listening, dialled);
    EXPECT_TRUE(is_from_this_host(connection.server)) << dialled << " to " << listening;
    EXPECT_EQ(peer_account(connection.server), ::geteuid()) << dialled << " to " << listening;
  }
}

TEST(LocalPeer, AClientThatHasOnlyStoppedSendingKeepsItsOwner) {
  LoopbackConnection connection("127.0.0.1", "127.0.0.1");
  connection.client.shutdown(Socket::shutdown_send);
  EXPECT_EQ(peer_account(connection.server), ::geteuid());
}

TEST(LocalPeer, AClosedClientBelongsToNobody) {
  for (const bool resets : {false, true}) {
    LoopbackConnection connection("127.0.0.1", "127.0.0.1");
    connection.client.set_option(Socket::linger(resets, 0));
    connection.client.close();
    EXPECT_FALSE(peer_account(connection.server).has_value()) << resets;
  }
}

}  // namespace
}  // namespace kraken::net
