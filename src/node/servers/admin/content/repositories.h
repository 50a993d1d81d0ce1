#pragma once
// The routes of `kraken repo`: a repository as a whole, and what was deleted from it.
// Threads: handlers run on any loop. The catalog outlives the server.

#include "src/node/catalog/catalog.h"
#include "src/node/jobs/routes.h"
#include "src/node/upkeep/throttle.h"

namespace kraken::admin {

void add_repository_routes(http::Router& router, jobs::Runner& runner, catalog::Catalog& catalog,
                           upkeep::PushLoad push_load);

}  // namespace kraken::admin
