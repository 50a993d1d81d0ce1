#pragma once
// When a command goes through the forward proxy of HTTPS_PROXY or HTTP_PROXY. Blocks.

#include "http/client.h"
#include "tools/client/target.h"

namespace kraken::client {

/// On port 443, the variables decide. Any other port may be a cluster's, which NO_PROXY need not list, so the proxy is
/// used only if the server accepts no direct connection.
bool needs_proxy(const Target& server);

/// For a client of that server, and of the token servers and stores that it names.
http::ClientLimits limits_for(const Target& server);

}  // namespace kraken::client
