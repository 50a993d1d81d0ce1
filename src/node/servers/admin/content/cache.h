#pragma once
// Routes that drop and pin cached images. Threads: any loop. References outlive the server.

#include "http/router.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/catalog.h"
#include "src/node/upkeep/cache_expiry.h"

namespace kraken::admin {

void add_cache_routes(http::Router& router, catalog::Catalog& catalog, blobs::Service& blobs,
                      const upkeep::CacheExpiry& expiry);

}  // namespace kraken::admin
