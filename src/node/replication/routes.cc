#include "src/node/replication/routes.h"

#include "src/api/admin.h"
#include "src/api/binder.h"

namespace kraken::replication {
namespace {

net::Task<void> replicate(jobs::Runner& runner, Comparison& comparison, http::Exchange& exchange,
                          api::Upkeep::Remote request) {
  const auto& [remote, dry_run] = request;
  // Whatever is wrong from the start gets a status of its own.
  KR_CO_CHECK(co_await comparison.next(remote, Place(), false));
  co_return co_await jobs::serve(exchange, runner, {.kind = "replicate", .subject = remote, .dry_run = dry_run},
                                 std::bind_front(&Comparison::run_now, &comparison));
}

}  // namespace

void add_routes(http::Router& router, jobs::Runner& runner, Comparison& comparison) {
  const api::Binder serve(router, std::ref(comparison));
  serve(api::kUpkeep.replicate, std::bind_front(replicate, std::ref(runner)));
}

}  // namespace kraken::replication
