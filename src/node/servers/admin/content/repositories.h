#pragma once
// The routes of `kraken repo`: a repository as a whole, and what was deleted from it.
// Threads: handlers run on any loop. The client outlives the server.

#include "src/node/metadata/client.h"
#include "src/node/metadata/manifest_push.h"
#include "src/node/upkeep/throttle.h"
#include "src/node/work/routes.h"

namespace kraken::admin {

void add_repository_routes(http::Router& router, jobs::Runner& runner, metadata::Client& metadata,
                           metadata::ManifestReader read, tasks::PushLoad push_load);

}  // namespace kraken::admin
