#pragma once
// Serves the other nodes' calls about blobs (src/api/nodes.h). Threads: handlers run on any loop.

#include "http/router.h"
#include "src/node/blobs/service.h"

namespace kraken::blobs {

/// `service` outlives the server.
void add_internal_routes(http::Router& router, Service& service);

/// The request's body as a reader. The exchange outlives it.
http::BodyReader body_of(http::Exchange& exchange);

}  // namespace kraken::blobs
