#pragma once
// A registry client with the CLI's credentials (credentials.h). Blocks.
// Threads: the main thread.

#include "tools/client/registry.h"

namespace kraken::tools {

/// For a host that was named without a port: that of its login, as other clients assume, or else `usual`, unless the
/// server has only 443.
std::uint16_t registry_port(const client::Target& registry, const std::string& repository, std::uint16_t usual);

/// Presents the saved login to its host, unless KRAKEN_CERT is set, and a certificate to all others.
/// Without either, it presents what Docker has for that host. No password leaves this host without TLS.
Result<std::unique_ptr<client::Registry>> connect_registry(client::Target target, Repository repository,
                                                           net::Servers servers, Duration timeout);

}  // namespace kraken::tools
