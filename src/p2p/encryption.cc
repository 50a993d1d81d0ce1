#include "src/p2p/encryption.h"

#include "src/net/certificates.h"
#include "src/net/stream.h"

namespace kraken::p2p {

net::Task<void> Encryption::dialled(net::Stream& stream, PeerInfo peer) const {
  if (!is_on) co_return Result<>{};
  const auto client = certificates ? certificates->peer_client() : nullptr;
  if (client == nullptr) co_return fail(Code::kDenied, "p2p.encryption is on, but this host has no certificate");
  // Trackers hand out addresses, where a node's certificate may have names alone. The cluster's own authority gives one
  // name to all its nodes, and to nobody else.
  const bool is_our_node = peer.origin && !certificates->identity().empty();
  co_return co_await stream.secure(*client, is_our_node ? config::kNodesName : peer.ip, nullptr);
}

net::Task<void> Encryption::accepted(net::Stream& stream) const {
  if (const auto server = certificates ? certificates->server() : nullptr) {
    KR_CO_TRY(const bool is_secure, co_await stream.begins_with_tls(nullptr));
    if (is_secure) KR_CO_CHECK(co_await stream.secure(*server, nullptr, net::TlsVersions::kFrom13));
  }
  if (!is_on || stream.is_certified()) co_return Result<>{};
  co_return fail(Code::kDenied, "p2p.encryption is on, but the peer {}",
                 stream.has_tls() ? "presented no valid certificate" : "connected without TLS");
}

}  // namespace kraken::p2p
