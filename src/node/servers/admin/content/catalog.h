#pragma once
// The /catalog routes (docs/reference/http-api.md), behind `kraken repo ls`, `kraken tag` and the web console. Callers
// need the same permissions as on the registry port.
//
// Threads: handlers run on any loop. The client outlives the server.

#include "http/router.h"
#include "src/node/metadata/manifest_push.h"

namespace kraken::admin {

void add_catalog_routes(http::Router& router, metadata::Client& metadata, metadata::ManifestReader read);

}  // namespace kraken::admin
