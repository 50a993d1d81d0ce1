#pragma once
// /join/node: how a node without the cluster's CA gets it from another one.
//
// The seeker fetches the CA that the holder shows, and connects again with TLS verified against it. Each side then
// proves cluster.token over that CA's fingerprint and the seeker's nonce (SharedSecret). A host in between must show a
// CA of its own, so no proof that it sees is valid for the other side. The token itself is never sent.
// Threads: any loop.

#include <memory>
#include <optional>
#include <string>

#include "http/router.h"
#include "src/api/messages/join.h"
#include "src/core/join_token.h"
#include "src/net/certificates.h"
#include "src/net/dial.h"
#include "src/node/access/founding/tls_directory.h"
#include "src/registry/auth/guesses.h"

namespace kraken::access {

/// A node's authenticated response.
struct KeysOffer {
  std::optional<ClusterKeys> keys = {};
  bool had_authority = false;  // TlsDirectory::had_authority
};

class KeysExchange {
 public:
  /// `certificates` are those of the server that gets the routes. `pool` outlives it. Blocks to derive a key from the
  /// token.
  KeysExchange(const config::NodeConfig& config, std::string label,
               std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);

  /// It outlives the router.
  void add_routes(http::Router& router);
  /// Asks the node with that label at its admin port. kDenied: the tokens differ, or another node is there.
  /// kInvalidArgument: it has no keys, and expects another node to create them.
  net::Task<KeysOffer> ask(net::HostPort node, std::string label) const;

 private:
  Result<> check_takes_part() const;
  Result<api::Authority> show_authority() const;
  net::Task<api::NodeKeys> offer(const http::RequestHead& head, api::NodeJoin body);

  const std::string label_;
  const std::string founder_;  // the first label, by this node's configuration
  const bool is_generated_;
  const TlsDirectory directory_;
  const std::shared_ptr<const net::Certificates> certificates_;
  net::FilePool& pool_;
  std::optional<SharedSecret> token_;  // none: it is too short to guard the keys, or they are not generated
  Guesses guesses_;
};

}  // namespace kraken::access
