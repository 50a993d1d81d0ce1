#pragma once
// The first contact with a cluster, for agents, new nodes and `kraken login`: none of them has its CA yet.
// Threads: any loop.

#include <memory>
#include <string>

#include "src/api/messages/join.h"
#include "src/api/route.h"
#include "src/core/join_token.h"
#include "src/net/dial.h"
#include "src/net/task.h"
#include "src/net/tls.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::access {

/// The CA that a server claims to belong to. It proves nothing until its fingerprint is confirmed.
struct ShownAuthority {
  std::string server;  // HOST:PORT
  net::PemFile certificate;
  std::string fingerprint;
  std::shared_ptr<const net::TlsClient> tls;  // accepts only nodes of that CA
};

/// Sends no secret, and accepts any certificate.
net::Task<ShownAuthority> ask_for_authority(net::FilePool& pool, net::HostPort node,
                                            api::Typed<void, api::Authority> route);

/// kDenied if the token is another cluster's.
Result<> check_against_token(const ShownAuthority& shown, const JoinToken& token);

/// Sends the request on a connection of its own. Only a 200 is a success.
net::Task<http::Answer> send_to_join(net::FilePool& pool, net::HostPort node, api::Request request,
                                     std::shared_ptr<const net::TlsClient> tls);
std::unexpected<Error> not_a_node(const net::HostPort& node);

template <class T>
net::Task<T> ask_to_join(net::FilePool& pool, net::HostPort node, api::Call<T> call,
                         std::shared_ptr<const net::TlsClient> tls) {
  KR_CO_TRY(http::Answer answer, co_await send_to_join(pool, node, std::move(call), std::move(tls)));
  auto message = api::read_response<T>(std::move(answer), node.host);
  if (!message) co_return access::not_a_node(node);
  co_return message;
}

}  // namespace kraken::access
