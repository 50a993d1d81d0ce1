#pragma once
// How nodes reach each other: with TLS where they have certificates, and then each knows by it who the other one is.
// Nodes whose configuration trusts the network (tls.server.disabled) also speak plainly with those that do not speak
// TLS yet. Threads: the loop of the connection.

#include <string>

#include "consensus/group/node.h"
#include "src/net/certificates.h"
#include "src/net/stream.h"

namespace kraken::group {

/// A connection to that node's port for Raft. kDenied: another one answers there, or one that nobody knows.
net::Task<net::Stream> dial(const net::Certificates* own, Member to, Duration timeout);

/// What whoever has dialled speaks: TLS begins, if it is that.
net::Task<void> begin_tls(const net::Certificates* own, net::Stream& stream);
/// "" or why the one who dialled is not believed to be that node.
std::string objection_to(const net::Certificates* own, const net::Stream& stream, const std::string& label);

}  // namespace kraken::group
