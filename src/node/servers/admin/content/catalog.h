#pragma once
// The /catalog routes (docs/reference/http-api.md), behind `kraken repo ls`, `kraken tag` and the web console. Callers
// need the same permissions as on the registry port.
//
// Threads: handlers run on any loop. The catalog outlives the server.

#include "http/router.h"
#include "src/node/catalog/catalog.h"
#include "src/node/servers/admin/content/image_search.h"

namespace kraken::admin {

void add_catalog_routes(http::Router& router, catalog::Catalog& catalog, StoredNames stored_names = {});

}  // namespace kraken::admin
