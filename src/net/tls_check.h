#pragma once
// Checks the files of a TLS configuration before a process uses them. Threads: any; blocks.

#include <string>

#include "config/tls.h"
#include "src/base/error.h"

namespace kraken::net {

/// Fails if the certificates, keys or CAs would prevent a start. `role` is "node" or "agent".
Result<> check_tls_files(const config::Tls& tls, const std::string& role);

}  // namespace kraken::net
