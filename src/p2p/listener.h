#pragma once
// Accepts connections and responds to their handshakes, one blob after another.
// A part of the scheduler (scheduler_impl.h).

#include "src/net/listen.h"
#include "src/p2p/links.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {

class Listener {
 public:
  /// `announcer` may be null.
  Listener(Context& context, PieceStore& store, const Announcer* announcer, Guard& guard, Contacts& contacts,
           Sessions& sessions, Links& links)
      : context_(context),
        store_(store),
        downloads_(announcer != nullptr),
        guard_(guard),
        contacts_(contacts),
        sessions_(sessions),
        links_(links) {}

  /// Returns the port.
  Result<std::uint16_t> listen();
  void stop_listening() { acceptor_.close(); }
  void close_awaiting();
  net::Task<void> accept_loop();

 private:
  /// Waits for another handshake on an accepted connection.
  void await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain = nullptr);
  net::Task<void> await_release(LinkPtr link);
  net::Task<Message> answer_query(Handshake query);
  net::Task<void> inbound(net::Socket socket);
  net::Task<void> secure_and_respond(std::shared_ptr<Wire> wire);
  net::Task<void> respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain);
  net::Task<void> respond(std::shared_ptr<Wire> wire, Decoded<Message> message);
  /// False: refused.
  net::Task<bool> accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake);

  Context& context_;
  PieceStore& store_;
  const bool downloads_;
  Guard& guard_;
  Contacts& contacts_;
  Sessions& sessions_;
  Links& links_;
  net::Acceptor acceptor_;
  std::uint32_t handshakes_ = 0;                // under way
  std::deque<std::shared_ptr<Wire>> awaiting_;  // connections between two blobs, oldest first
};

}  // namespace kraken::p2p
