#pragma once
// The routes by which agents enroll, and by which administrators manage join tokens. Threads: any loop.

#include "http/router.h"
#include "src/node/access/joining.h"

namespace kraken::access {

/// `has_guard` says that access control checks the administrators. `joining` outlives the router.
void add_join_routes(http::Router& router, Joining& joining, bool has_guard);

}  // namespace kraken::access
