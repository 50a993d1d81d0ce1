#include "src/node/servers/admin/content/retention.h"

#include "http/request_info.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/core/repository_pattern.h"

namespace kraken::admin {
namespace {

net::Task<void> run(jobs::Runner& runner, const upkeep::Retention& retention, http::Exchange& exchange,
                    api::DryRun request) {
  if (const std::string off = retention.why_no_run(); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  co_return co_await jobs::serve(exchange, runner, {.kind = jobs::kRetention, .dry_run = request.dry_run},
                                 std::bind_front(&upkeep::Retention::run_now, &retention));
}

net::Task<void> run_for_team(jobs::Runner& runner, const upkeep::Retention& retention, http::Exchange& exchange,
                             api::Upkeep::Retain request) {
  KR_CO_CHECK(RepositoryPattern::parse(request.repositories));
  KR_CO_CHECK(http::check_admin(exchange.request(), request.repositories));
  if (const std::string off = retention.why_off(); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  const jobs::Record record{.kind = jobs::kRetention, .subject = request.repositories, .dry_run = request.dry_run};
  co_return co_await jobs::serve(exchange, runner, record, std::bind_front(&upkeep::Retention::run_now, &retention));
}

}  // namespace

void add_retention_routes(http::Router& router, jobs::Runner& runner, upkeep::Retention& retention) {
  const api::Binder serve(router, std::cref(retention));
  serve(api::kUpkeep.retention, std::bind_front(run, std::ref(runner)));
  serve(api::kUpkeep.team_retention, std::bind_front(run_for_team, std::ref(runner)));
}

}  // namespace kraken::admin
