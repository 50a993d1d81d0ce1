#include "src/node/servers/admin/content/repositories.h"

#include <nlohmann/json.hpp>

#include "http/request_info.h"
#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/base/human.h"
#include "src/node/catalog/undelete.h"
#include "src/node/metadata/deleted_tags.h"
#include "src/node/upkeep/repository_removal.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

struct Deps {
  jobs::Runner& runner;
  catalog::Catalog& catalog;
  upkeep::PushLoad push_load;
};

Result<Repository> administered(const http::RequestHead& head, std::string_view name) {
  KR_TRY(Repository repository, Repository::parse(name));
  KR_CHECK(http::check_admin(head, repository.str()));
  return repository;
}

net::Task<api::RepositoryContent> show_repository(const Deps& deps, const http::RequestHead& head,
                                                  api::ByName request) {
  KR_CO_TRY(Repository repository, administered(head, request.name));
  KR_CO_TRY(const auto content, co_await upkeep::content_of(deps.catalog, std::move(repository)));
  co_return api::RepositoryContent{content.tags, content.untagged};
}

json json_of(const upkeep::Removal& removal) {
  return {{"manifests", removal.manifests}, {"tags", removal.tags}, {"left", removal.left}, {"more", removal.more}};
}

net::Task<void> run_removal(Deps deps, Repository repository, RequestInfo request, jobs::Run& run) {
  const auto progress = [&run](const upkeep::Removal& removal) {
    run.record.counts = {{"manifests", removal.manifests}, {"tags", removal.tags}, {"left", removal.left}};
    return run.check();
  };
  for (upkeep::Removal removal{.more = true}; removal.more;) {  // while the backend's images are being imported
    KR_CO_CHECK(run.check());
    KR_CO_TRY(removal, co_await upkeep::remove_repository(deps.catalog, deps.push_load, repository, request, progress));
    if (!removal.more) run.set_result(json_of(removal));
  }
  co_return Result<>();
}

net::Task<void> remove(const Deps& deps, http::Exchange& exchange, api::ByName named) {
  KR_CO_TRY(const Repository repository, administered(exchange.request(), named.name));
  const RequestInfo request = http::info_of(exchange.request());
  if (exchange.request().query("job"))
    co_return co_await jobs::serve(exchange, deps.runner,
                                   {.kind = jobs::kRepositoryRemoval, .subject = repository.str()},
                                   std::bind_front(run_removal, deps, repository, request));
  KR_CO_TRY(const auto removal, co_await upkeep::remove_repository(deps.catalog, deps.push_load, repository, request));
  co_return co_await api::reply(exchange, json_of(removal));
}

net::Task<api::DeletedTags> show_deleted(const Deps& deps, const http::RequestHead& head, api::ByName request) {
  KR_CO_TRY(Repository repository, administered(head, request.name));
  metadata::Client& client = deps.catalog.metadata();
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(repository)));
  KR_CO_TRY(const auto deleted, co_await metadata::deleted_tags(client, std::move(repository)));
  api::DeletedTags out;
  for (const auto& one : deleted)
    out.tags.push_back({one.tag.str(), one.row.digest.str(), in_seconds(now - one.row.time)});
  co_return out;
}

net::Task<api::Undeleted> undelete(const Deps& deps, const http::RequestHead& head, api::ByName request) {
  const std::string name = without_pinned_tag(request.name);
  const std::size_t end = name.find_first_of(":@");
  KR_CO_TRY(Repository repository, administered(head, name.substr(0, end)));
  std::variant<TagName, Digest> what;
  if (end != std::string::npos && name[end] == '@') {
    KR_CO_TRY(what, Digest::parse(name.substr(end + 1)));
  } else {
    KR_CO_TRY(QualifiedTag tag, QualifiedTag::parse(name));
    what = std::move(tag.tag);
  }
  KR_CO_TRY(const auto back,
            co_await catalog::undelete(deps.catalog, std::move(repository), std::move(what), http::actor_of(head)));
  api::Undeleted out{back.manifest.str()};
  for (const TagName& tag : back.tags) out.tags.push_back(tag.str());
  co_return out;
}

}  // namespace

void add_repository_routes(http::Router& router, jobs::Runner& runner, catalog::Catalog& catalog,
                           upkeep::PushLoad push_load) {
  const api::Binder serve(router, Deps{runner, catalog, push_load});
  serve(api::kRepositories.show, show_repository);
  serve(api::kRepositories.remove, remove);
  serve(api::kRepositories.deleted, show_deleted);
  serve(api::kRepositories.undelete, undelete);
}

}  // namespace kraken::admin
