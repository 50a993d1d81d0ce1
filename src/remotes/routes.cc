#include "src/remotes/routes.h"

namespace kraken::remotes {
namespace {

net::Task<void> replicate(jobs::Runner& runner, Comparison& comparison, http::Exchange& exchange) {
  const std::string remote = exchange.request().query("remote").value_or("");
  KR_CO_TRY(const bool dry_run, jobs::dry_run_of(exchange.request(), "false"));
  // Whatever is wrong from the start gets a status of its own.
  KR_CO_CHECK(co_await comparison.next(remote, Place(), false));
  co_return co_await jobs::serve(exchange, runner, {.kind = "replicate", .subject = remote, .dry_run = dry_run},
                                 std::bind_front(&Comparison::run_now, &comparison));
}

}  // namespace

void add_routes(http::Router& router, jobs::Runner& runner, Comparison& comparison) {
  router.add(http::Method::kPost, "/replicate", http::Need::a_node(),
             [&](http::Exchange& exchange) { return replicate(runner, comparison, exchange); });
}

}  // namespace kraken::remotes
