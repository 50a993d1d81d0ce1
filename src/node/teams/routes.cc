#include "src/node/teams/routes.h"

#include "src/node/access/await_settings.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/commands.h"

namespace kraken::teams {
namespace {

net::Task<Applied> catch_up(Context& context, api::Teams::Rows rows) {
  if (rows.prefix.starts_with(metadata::kPolicyPrefix))
    KR_CO_CHECK(co_await context.service.deps.settings.catch_up(context.metadata.settings(), rows.prefix));
  co_return Applied();
}

}  // namespace

net::Task<Digest> digest_parameter(Context& context, std::string text) {
  text.erase(0, text.find('@') + 1);
  KR_CO_TRY(auto name, DigestName::parse(text.contains(':') ? text : "sha256:" + text));
  co_return co_await metadata::content_of(context.metadata, std::move(name));
}

net::Task<Applied> await_nodes(Context& context, std::string prefix, Applied applied) {
  KR_CO_TRY(applied.behind, co_await access::wait_until_applied(context.nodes, context.metadata,
                                                                context.service.deps.settings, std::move(prefix)));
  co_return applied;
}

net::Task<Applied> remove_row(Context& context, std::string name, std::string warning) {
  KR_CO_TRY(const bool has_existed, co_await policy::erase_row(context.metadata.settings(), name));
  co_return co_await await_nodes(context, name, {.warning = has_existed ? "" : warning});
}

void add_routes(http::Router& router, Context& context) {
  const Binder serve(router, context);
  add_account_routes(serve);
  add_block_routes(serve);
  add_usage_routes(serve);
  add_retention_routes(serve);
  add_pull_routes(serve);
  serve(api::kTeams.where, find_digest);
  serve(api::kTeams.catch_up, catch_up);
  add_secret_routes(router, context);
}

}  // namespace kraken::teams
