#pragma once
// Accepts connections and responds to their handshakes, one blob after another.
// A part of the scheduler (context.h).

#include "src/net/listen.h"
#include "src/p2p/context.h"

namespace kraken::p2p {

class Listener : Part {
 public:
  using Part::Part;

  /// Returns the port.
  Result<std::uint16_t> listen();
  void stop_listening() { acceptor_.close(); }
  void close_awaiting();
  net::Task<void> accept_loop();
  /// Waits for another handshake on an accepted connection.
  void await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain = nullptr);

 private:
  net::Task<void> inbound(net::Socket socket);
  net::Task<void> secure_and_respond(std::shared_ptr<Wire> wire);
  net::Task<void> respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain);
  net::Task<void> respond(std::shared_ptr<Wire> wire, Decoded<Message> message);
  /// False: refused.
  net::Task<bool> accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake);

  net::Acceptor acceptor_;
  std::uint32_t handshakes_ = 0;                // under way
  std::deque<std::shared_ptr<Wire>> awaiting_;  // connections between two blobs, oldest first
};

}  // namespace kraken::p2p
