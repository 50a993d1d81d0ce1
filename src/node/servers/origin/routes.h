#pragma once
// The origin role's HTTP: stock's blob API (facts §1.1, §1.2) with its paths, codes and bodies, and the node-to-node
// endpoints under /internal/v1/ (src/api/nodes.h). README.md lists where the meaning is ours.
// Threads: handlers run on any loop.

#include <cstdint>
#include <functional>
#include <string>

#include "src/base/error.h"
#include "src/core/ring/current.h"
#include "src/net/task.h"
#include "src/registry/content/store.h"
#include "src/core/digest.h"
#include "src/node/servers/origin/stream_limit.h"

namespace kraken::http {
class Client;
class Router;
}  // namespace kraken::http
namespace kraken::blobs {
class Service;
}

namespace kraken::origin {

/// What GET /internal/peercontext says about the peer protocol's listener of this process (facts §3.5).
struct PeerContext {
  std::string ip;
  std::uint16_t port = 0;
  std::string peer_id_hex;  // 40 digits
  std::string zone;
  std::string cluster;
};

struct Context {
  blobs::Service& blobs;
  const content::Store& store;
  http::Client& client;  // for requests on another node's upload
  /// Label -> origin API; as the hashstate names the hosts, since stock's clients dial what `Origin-Locations` says.
  ring::Addresses addresses;
  std::function<bool(const std::string& label)> healthy;  // empty: everybody is
  std::function<PeerContext()> peer_context;              // empty: 404
  /// Sends a blob to the origins of a remote. kDenied: they are no configured remote's. Empty: there are none.
  std::function<net::Task<void>(std::string name, Digest digest, std::string origin)> to_remote = {};
  std::shared_ptr<StreamLimit> streams = std::make_shared<StreamLimit>();
};

/// Stock's API. `context`'s references outlive the server.
void add_routes(http::Router& router, Context context);

}  // namespace kraken::origin
