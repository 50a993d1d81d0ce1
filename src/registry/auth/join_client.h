#pragma once
// The first contact with a cluster, for agents, new nodes and `kraken login`: none of them has its CA yet.
// Threads: any loop.

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "http/route.h"
#include "src/core/join_token.h"
#include "src/net/dial.h"
#include "src/net/task.h"
#include "src/net/tls.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::access {

/// A node has a thousand agents wait for twenty seconds.
inline constexpr Duration kJoinTryMax = std::chrono::seconds(40);

/// The CA that a server claims to belong to. It proves nothing until its fingerprint is confirmed.
struct ShownAuthority {
  std::string server;  // HOST:PORT
  net::PemFile certificate;
  std::string fingerprint;
  std::shared_ptr<const net::TlsClient> tls;  // accepts only nodes of that CA
};

/// Sends no secret, and accepts any certificate.
net::Task<ShownAuthority> ask_for_authority(net::FilePool& pool, net::HostPort node, http::Route route);

/// kDenied if the token is another cluster's.
Result<> check_against_token(const ShownAuthority& shown, const JoinToken& token);

/// A POST of `body`, or without one a GET, on a connection of its own. The response is a JSON object.
net::Task<nlohmann::json> ask_to_join(net::FilePool& pool, net::HostPort node, http::Route route,
                                      std::shared_ptr<const net::TlsClient> tls, std::string body = {});

}  // namespace kraken::access
