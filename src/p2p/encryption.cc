#include "src/p2p/encryption.h"

#include "src/net/certificates.h"
#include "src/net/stream.h"

namespace kraken::p2p {

std::string_view Encryption::name_of(Mode value) { return value == Mode::kOff ? "off" : "required"; }

Encryption::Mode Encryption::mode_named(std::string_view name) { return name == "off" ? Mode::kOff : Mode::kRequired; }

net::Task<void> Encryption::dialled(net::Stream& stream, PeerInfo peer) const {
  if (!dials_with_tls()) co_return Result<>{};
  const auto client = certificates ? certificates->peer_client() : nullptr;
  if (client == nullptr) co_return fail(Code::kDenied, "peers must use TLS, but this host has no certificate");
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
  KR_CO_CHECK(check_plaintext(stream));
  if (stream.is_certified() || mode() != Mode::kRequired) co_return Result<>{};
  co_return fail(Code::kDenied, "peers must use TLS, but this one presented no valid certificate");
}

Result<> Encryption::check_plaintext(const net::Stream& stream) const {
  if (stream.has_tls() || mode() != Mode::kRequired) return {};
  return fail(Code::kDenied,
              "the peer connected without TLS; remove its `p2p.encryption: off`, or set that on the nodes");
}

}  // namespace kraken::p2p
