#pragma once
// What an agent tells a node about a request whose pull secret it cannot check itself. Threads: pure functions.

#include "http/headers.h"
#include "src/api/messages/access.h"

namespace kraken::access {

/// What a request for a repository reads, as "manifests/REFERENCE" or "blobs/DIGEST". Empty for anything else.
inline std::string upstream_object(const http::Operation& operation) {
  return operation.object.empty() ? "" : (operation.route.names_blob() ? "blobs/" : "manifests/") + operation.object;
}

}  // namespace kraken::access
