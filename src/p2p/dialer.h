#pragma once
// Opens a blob with a peer, on an idle connection if there is one.
// A part of the scheduler (scheduler_impl.h).

#include "src/p2p/links.h"

namespace kraken::p2p {

class Dialer {
 public:
  Dialer(Context& context, Guard& guard, Contacts& contacts, const Receiver& receiver, Links& links)
      : context_(context), guard_(guard), contacts_(contacts), receiver_(receiver), links_(links) {}

  struct Response {
    Contacts::Idle connection;
    Handshake handshake;
  };
  /// Sends a handshake on an idle connection, or else a new one. kNotFound, kClosed: refused, with and without a
  /// Release.
  net::Task<Response> exchange(PeerInfo peer, std::function<Handshake(const Wire&)> make);
  net::Task<void> outbound(SessionPtr session, PeerInfo peer);

 private:
  net::Task<void> open_link(SessionPtr session, PeerInfo peer);

  Context& context_;
  Guard& guard_;
  Contacts& contacts_;
  const Receiver& receiver_;
  Links& links_;
};

}  // namespace kraken::p2p
