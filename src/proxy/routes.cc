#include "src/proxy/routes.h"

#include <memory>

#include "http/router.h"
#include "src/proxy/prefetch.h"

namespace kraken::proxy {

void add_routes(http::Router& router, Deps deps) {
  registry::add_routes(router, deps.registry, registry::Mode::kPushPull);
  const auto prefetch = std::make_shared<Prefetch>(std::move(deps));
  for (const auto* path : {"/proxy/v1/registry/prefetch", "/proxy/v2/registry/prefetch"})
    router.add(http::Method::kPost, path, http::Need::a_node(), [prefetch](http::Exchange& exchange) { return prefetch->handle(exchange); });
}

}  // namespace kraken::proxy
