#pragma once
// What shows that a peer may have a blob: a short text that a node signs for this peer, blob and repository, good for
// an hour. Whoever has the certificate of the cluster's authority can check it and asks nobody: the node's own comes
// along.
//
// Links between peers are plain, so others may read a capability on its way. It is no good to them: it names the peer's
// id and the addresses from which it comes.
//
// Threads: any. A signature takes a tenth of a millisecond to check; what was found good is remembered.

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/clock.h"
#include "src/base/ttl_cache.h"
#include "src/core/digest.h"
#include "src/core/peer.h"
#include "src/net/certificates.h"
#include "src/net/public_key.h"
#include "src/net/x509.h"

namespace kraken::p2p {

inline constexpr std::chrono::hours kCapabilityLasts{1};

struct Capability {
  std::string repository;  // through which the peer may read the blob
  Digest digest;           // all zero in an outage capability
  PeerId peer_id;
  std::vector<std::string> addresses;  // of the peer: as the node saw it, and as it says itself
  WallTime until;                      // in whole seconds
  std::string holder = {};             // describe_holder() of the certificate that requested it, if any

  /// Covers every blob of `repository`, or of all repositories if that is empty, but only while no node responds.
  bool is_for_outage() const { return digest == Digest(); }
  /// Why it gives that peer, who comes from this address, nothing of the blob; "": it does.
  std::string why_not(const Digest& blob, const PeerId& peer, std::string_view address) const;
  friend bool operator==(const Capability&, const Capability&) = default;
  auto owned() const { return std::tie(repository, addresses, holder); }
};

/// As much of a certificate as revocations refer to.
std::string describe_holder(const net::CertificateFacts& certificate);

class Capabilities {
 public:
  /// Without a certificate of `kraken cert` it reads none, and only nodes sign.
  explicit Capabilities(std::shared_ptr<const net::Certificates> certificates);

  Result<std::string> sign(const Capability& capability) const;
  /// kDenied: no node of this cluster has signed it, or its holder was revoked. One that has ended is read as well.
  Result<Capability> read(const std::string& text, WallTime now) const;

 private:
  struct Signer {
    std::string identity;
    net::PublicKey key;
  };
  Result<Capability> verify(const std::string& text, WallTime now) const;
  Result<Signer> signer_of(std::string_view said, std::string_view signature, std::string_view certificate,
                           WallTime now) const;

  const std::shared_ptr<const net::Certificates> certificates_;
  mutable TtlCache<Capability> known_{CacheKind::kCapabilities};     // by the text's hash
  mutable TtlCache<Signer> signers_{CacheKind::kCapabilitySigners};  // by that of the certificate
};

}  // namespace kraken::p2p
