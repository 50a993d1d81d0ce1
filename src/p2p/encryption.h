#pragma once
// TLS between peers. A host with a certificate takes it from whoever begins with it, so a fleet changes host by host.
// Threads: the stream's loop. The caller sets the deadline.

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "src/core/peer.h"
#include "src/net/task.h"

namespace kraken::net {
class Certificates;
class Stream;
}  // namespace kraken::net

namespace kraken::p2p {

struct Encryption {
  enum class Mode : std::uint8_t {
    kOff,  // dials without TLS
    kRequired,
  };
  /// As nodes tell it to agents. An unknown name is kRequired.
  static std::string_view name_of(Mode value);
  static Mode mode_named(std::string_view name);

  std::shared_ptr<const net::Certificates> certificates = nullptr;  // null: this host has none
  /// Asked for each handshake, on any loop.
  std::function<Mode()> mode = [] { return Mode::kOff; };

  bool dials_with_tls() const { return mode() != Mode::kOff; }

  /// On a connection that this host has just made. kDenied: the other side is not believed to be that peer.
  net::Task<void> dialled(net::Stream& stream, PeerInfo peer) const;
  /// On one that it has just accepted. kDenied says why the other side gets no answer.
  net::Task<void> accepted(net::Stream& stream) const;
  /// Before each handshake on an accepted connection, which may be older than the mode. kDenied.
  Result<> check_plaintext(const net::Stream& stream) const;
};

}  // namespace kraken::p2p
