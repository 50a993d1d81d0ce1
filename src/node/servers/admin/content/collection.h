#pragma once
// The routes of `kraken gc`: how much garbage waits, what keeps a blob, and collecting now.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include "http/router.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/catalog.h"
#include "src/node/jobs/routes.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings_follower.h"

namespace kraken::admin {

struct CollectionDeps {
  metadata::Client* metadata = nullptr;
  catalog::Catalog* catalog = nullptr;
  blobs::Service* blobs = nullptr;
  jobs::Runner* runner = nullptr;
  const metadata::SettingsFollower* settings = nullptr;
  bool is_disabled = false;
};

void add_collection_routes(http::Router& router, CollectionDeps deps);

}  // namespace kraken::admin
