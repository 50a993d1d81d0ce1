#include "src/node/servers/admin/content/import.h"

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/text.h"
#include "src/node/jobs/routes.h"
#include "src/node/upkeep/registry_import.h"

namespace kraken::admin {
namespace {

struct ImportRoute {
  jobs::Runner& runner;
  catalog::Catalog& catalog;
  const backend::Backends& backends;

  net::Task<> start(http::Exchange& exchange, api::Cache::Import request) const {
    upkeep::ImportOrder order{.sources = {}, .to = request.to, .tags = request.tags};
    for (const std::string_view source : split(request.from, ',')) order.sources.emplace_back(source);
    KR_CO_TRY(jobs::Job job, upkeep::import_job(catalog, backends, order));
    jobs::Record record{.kind = "import", .subject = order.sources.front(), .dry_run = request.dry_run};
    co_return co_await jobs::serve(exchange, runner, std::move(record), std::move(job));
  }
};

}  // namespace

void add_import_route(http::Router& router, jobs::Runner& runner, catalog::Catalog& catalog,
                      const backend::Backends& backends) {
  const api::Binder serve(router, ImportRoute{runner, catalog, backends});
  serve(api::kCache.import_images, &ImportRoute::start);
}

}  // namespace kraken::admin
