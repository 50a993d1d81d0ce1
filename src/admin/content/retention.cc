#include "src/admin/content/retention.h"

#include "src/api/admin.h"
#include "src/api/binder.h"

namespace kraken::admin {
namespace {

net::Task<void> run(jobs::Runner& runner, const tasks::Retention& retention, http::Exchange& exchange,
                    api::DryRun request) {
  if (const std::string off = retention.why_off(); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  co_return co_await jobs::serve(exchange, runner, {.kind = "retention", .dry_run = request.dry_run},
                                 std::bind_front(&tasks::Retention::run_now, &retention));
}

}  // namespace

void add_retention_routes(http::Router& router, jobs::Runner& runner, tasks::Retention& retention) {
  const api::Binder serve(router, std::cref(retention));
  serve(api::kUpkeep.retention, std::bind_front(run, std::ref(runner)));
}

}  // namespace kraken::admin
