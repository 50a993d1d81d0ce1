#pragma once
// The route that starts an import from an upstream. Threads: any loop. What is passed outlives the server.

#include "http/router.h"
#include "src/node/catalog/catalog.h"
#include "src/node/jobs/runner.h"

namespace kraken::admin {

void add_import_route(http::Router& router, jobs::Runner& runner, catalog::Catalog& catalog,
                      const backend::Backends& backends);

}  // namespace kraken::admin
