#include "src/teams/routes.h"

#include "src/metadata/aliases.h"
#include "src/metadata/settings.h"

namespace kraken::teams {
namespace {

net::Task<Applied> catch_up(Context& context, api::Teams::Rows rows) {
  if (rows.prefix.starts_with(kPolicyRows))
    KR_CO_CHECK(co_await context.service.deps.rows.catch_up(context.metadata, rows.prefix));
  co_return Applied();
}

}  // namespace

net::Task<Digest> digest_parameter(Context& context, std::string text) {
  text.erase(0, text.find('@') + 1);
  KR_CO_TRY(auto name, DigestName::parse(text.contains(':') ? text : "sha256:" + text));
  co_return co_await metadata::content_of(context.metadata, std::move(name));
}

net::Task<Applied> await_nodes(Context& context, std::string prefix, Applied applied) {
  const admin::Question question{.timeout = std::chrono::seconds(10), .with_leaving = true};
  KR_CO_TRY(const auto answers, co_await admin::ask_nodes(context.cluster, api::kTeams.catch_up({prefix}),
                                                          catch_up(context, {prefix}), question));
  for (const auto& [label, error] : answers.errors) applied.behind.push_back(label);
  co_return applied;
}

net::Task<Applied> set_row(Context& context, std::string name, std::optional<std::string> value, std::string warning) {
  KR_CO_TRY(const auto before, co_await metadata::get_setting(context.metadata, name));
  KR_CO_CHECK(co_await metadata::put_setting(context.metadata, {name, value, {}}));
  co_return co_await await_nodes(context, name, {.warning = before || value ? "" : warning});
}

void add_routes(http::Router& router, Context& context) {
  const Binder serve(router, context,
                     [&context] { return context.metadata.require_version(kClusterVersion, "this command"); });
  add_account_routes(serve);
  add_block_routes(serve);
  add_usage_routes(serve);
  serve(api::kTeams.where, find_digest);
  serve(api::kTeams.catch_up, catch_up);
  add_secret_routes(router, context);
}

}  // namespace kraken::teams
