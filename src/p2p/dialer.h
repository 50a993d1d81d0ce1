#pragma once
// Opens a blob with a peer, on an idle connection if there is one.
// A part of the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class Dialer : Part {
 public:
  using Part::Part;

  struct Response {
    Contacts::Idle connection;
    Handshake handshake;
  };
  /// Sends a handshake on an idle connection, or else a new one. kNotFound, kClosed: refused, with and without a
  /// Release.
  net::Task<Response> exchange(PeerInfo peer, std::function<Handshake(const Wire&)> make);
  net::Task<void> outbound(SessionPtr session, PeerInfo peer);
  Contacts& contacts() { return contacts_; }

 private:
  net::Task<void> open_link(SessionPtr session, PeerInfo peer);

  Contacts contacts_;
};

}  // namespace kraken::p2p
