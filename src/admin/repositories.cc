#include "src/admin/repositories.h"

#include <nlohmann/json.hpp>

#include "http/request_info.h"
#include "src/metadata/undelete.h"
#include "src/tasks/repository_removal.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;

net::Task<void> reply(http::Exchange& exchange, const json& answer) {
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}},
                                    answer.dump() + "\n");
}

Result<std::string> name_in(const metadata::Client& metadata, const http::Exchange& exchange) {
  if (!metadata.collects())
    return fail(Code::kUnsupported, "this operation requires cluster version 2; run `kraken rollout finish`");
  std::string name = exchange.request().query("name").value_or("");
  KR_TRY(const Repository repository, Repository::parse(name.substr(0, name.find_first_of(":@"))));
  KR_CHECK(http::check_admin(exchange.request(), repository.str()));
  return name;
}

Result<Repository> named(const metadata::Client& metadata, const http::Exchange& exchange) {
  KR_TRY(const std::string name, name_in(metadata, exchange));
  return Repository::parse(name);
}

net::Task<void> show(http::Exchange& exchange, metadata::Client& metadata) {
  KR_CO_TRY(Repository repository, named(metadata, exchange));
  KR_CO_TRY(const auto content, co_await tasks::content_of(metadata, std::move(repository)));
  co_return co_await reply(exchange, {{"tags", content.tags}, {"untagged", content.untagged}});
}

json json_of(const tasks::Removal& removal) {
  return {{"manifests", removal.manifests}, {"tags", removal.tags}, {"left", removal.left}, {"more", removal.more}};
}

net::Task<void> run_removal(metadata::Client& metadata, tasks::PushLoad push_load, Repository repository,
                            RequestInfo request, jobs::Run& run) {
  const auto progress = [&run](const tasks::Removal& removal) {
    run.record.counts = {{"manifests", removal.manifests}, {"tags", removal.tags}, {"left", removal.left}};
    return run.check();
  };
  for (tasks::Removal removal{.more = true}; removal.more;) {  // while the backend's images are being imported
    KR_CO_CHECK(run.check());
    KR_CO_TRY(removal, co_await tasks::remove_repository(metadata, push_load, repository, request, progress));
    if (!removal.more) run.set_result(json_of(removal));
  }
  co_return Result<>();
}

net::Task<void> remove(http::Exchange& exchange, jobs::Runner& runner, metadata::Client& metadata,
                       tasks::PushLoad push_load) {
  KR_CO_TRY(const Repository repository, named(metadata, exchange));
  const RequestInfo request = http::info_of(exchange.request());
  if (exchange.request().query("job"))
    co_return co_await jobs::serve(exchange, runner, {.kind = jobs::kRepositoryRemoval, .subject = repository.str()},
                                   std::bind_front(run_removal, std::ref(metadata), push_load, repository, request));
  KR_CO_TRY(const auto removal, co_await tasks::remove_repository(metadata, push_load, repository, request));
  co_return co_await reply(exchange, json_of(removal));
}

net::Task<void> show_deleted(http::Exchange& exchange, metadata::Client& metadata) {
  KR_CO_TRY(Repository repository, named(metadata, exchange));
  KR_CO_TRY(const Duration now, co_await metadata.tick(metadata.shards().of(repository)));
  KR_CO_TRY(const auto deleted, co_await metadata::deleted_tags(metadata, std::move(repository)));
  json tags = json::array();
  for (const auto& one : deleted) {
    const double ago = std::chrono::duration<double>(now - one.row.time).count();
    tags.push_back({{"tag", one.tag.str()}, {"manifest", one.row.digest.str()}, {"deleted_s", ago}});
  }
  co_return co_await reply(exchange, {{"tags", std::move(tags)}});
}

net::Task<void> undelete(http::Exchange& exchange, metadata::Client& metadata, metadata::ManifestReader read) {
  KR_CO_TRY(const std::string name, name_in(metadata, exchange));
  const std::size_t at = name.find('@');
  Repository repository;
  std::variant<TagName, Digest> what;
  if (at == std::string::npos) {
    KR_CO_TRY(QualifiedTag tag, QualifiedTag::parse(name));
    repository = std::move(tag.repository);
    what = std::move(tag.tag);
  } else {
    KR_CO_TRY(repository, Repository::parse(name.substr(0, at)));
    KR_CO_TRY(what, Digest::parse(name.substr(at + 1)));
  }
  KR_CO_TRY(const auto back, co_await metadata::undelete(metadata, std::move(read), std::move(repository),
                                                         std::move(what), http::actor_of(exchange.request())));
  json tags = json::array();
  for (const TagName& tag : back.tags) tags.push_back(tag.str());
  co_return co_await reply(exchange, {{"manifest", back.manifest.str()}, {"tags", std::move(tags)}});
}

}  // namespace

void add_repository_routes(http::Router& router, jobs::Runner& runner, metadata::Client& metadata,
                           metadata::ManifestReader read, tasks::PushLoad push_load) {
  router.add(http::Method::kGet, "/repository", http::Need::a_team_admin(),
             [&](http::Exchange& exchange) { return show(exchange, metadata); });
  router.add(http::Method::kDelete, "/repository", http::Need::a_team_admin(),
             [&, push_load](http::Exchange& exchange) { return remove(exchange, runner, metadata, push_load); });
  router.add(http::Method::kGet, "/deleted", http::Need::a_team_admin(),
             [&](http::Exchange& exchange) { return show_deleted(exchange, metadata); });
  router.add(http::Method::kPost, "/deleted", http::Need::a_team_admin(),
             [&metadata, read](http::Exchange& exchange) { return undelete(exchange, metadata, read); });
}

}  // namespace kraken::admin
