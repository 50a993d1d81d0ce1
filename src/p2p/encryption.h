#pragma once
// TLS between peers. A host with a certificate takes it from whoever begins with it, so a fleet changes host by host.
// Threads: the stream's loop. The caller sets the deadline.

#include <memory>

#include "src/core/peer.h"
#include "src/net/task.h"

namespace kraken::net {
class Certificates;
class Stream;
}  // namespace kraken::net

namespace kraken::p2p {

struct Encryption {
  std::shared_ptr<const net::Certificates> certificates = nullptr;  // null: this host has none
  bool is_on = false;  // p2p.encryption: it dials with TLS, and takes nothing else

  /// On a connection that this host has just made. kDenied: the other side is not believed to be that peer.
  net::Task<void> dialled(net::Stream& stream, PeerInfo peer) const;
  /// On one that it has just accepted. kDenied says why the other side gets no answer.
  net::Task<void> accepted(net::Stream& stream) const;
};

}  // namespace kraken::p2p
