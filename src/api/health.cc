#include "src/api/health.h"

#include "src/api/binder.h"
#include "src/api/registry.h"

namespace kraken::api {

void add_health(http::Router& router, std::function<Result<>()> ready) {
  router.add(kProbes.health, [](http::Exchange& exchange) { return reply_text(exchange, "OK\n"); });
  router.add(kProbes.readiness, [ready = std::move(ready)](http::Exchange& exchange) {
    const Result<> now = ready ? ready() : Result<>{};
    return now ? reply_text(exchange, "OK\n")
               : failure({Code::kUnavailable, "not ready to serve traffic: " + now.error().detail});
  });
}

}  // namespace kraken::api
