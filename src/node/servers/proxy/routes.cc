#include "src/node/servers/proxy/routes.h"

#include <memory>

#include "http/router.h"
#include "src/api/uber.h"
#include "src/node/servers/proxy/prefetch.h"

namespace kraken::proxy {

void add_routes(http::Router& router, Deps deps) {
  registry::add_routes(router, deps.registry, registry::Mode::kPushPull);
  const auto prefetch = std::make_shared<Prefetch>(std::move(deps));
  for (const auto& route : {api::kBuildIndex.prefetch_v1, api::kBuildIndex.prefetch_v2})
    router.add(route, [prefetch](http::Exchange& exchange) { return prefetch->handle(exchange); });
}

}  // namespace kraken::proxy
