#pragma once
// Requests that cover many blobs at once; docs/design/peer-protocol.md has their JSON. Threads: any loop.

#include "src/node/tracker/routes.h"

namespace kraken::tracker {

void add_batch_routes(http::Router& router, Deps deps);

}  // namespace kraken::tracker
