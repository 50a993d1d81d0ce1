#include "src/admin/retention.h"

namespace kraken::admin {
namespace {

net::Task<void> run(http::Exchange& exchange, jobs::Runner& runner, const tasks::Retention& retention) {
  KR_CO_TRY(const bool dry_run, jobs::dry_run_of(exchange.request()));
  if (const std::string off = retention.why_off(); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  co_return co_await jobs::serve(exchange, runner, {.kind = "retention", .dry_run = dry_run},
                                 std::bind_front(&tasks::Retention::run_now, &retention));
}

}  // namespace

void add_retention_routes(http::Router& router, jobs::Runner& runner, tasks::Retention& retention) {
  router.add(http::Method::kPost, "/retention", http::Need::a_node(),
             [&](http::Exchange& exchange) { return run(exchange, runner, retention); });
}

}  // namespace kraken::admin
