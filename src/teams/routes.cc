#include "src/teams/routes.h"

#include "http/url.h"
#include "src/metadata/aliases.h"
#include "src/metadata/settings.h"

namespace kraken::teams {
namespace {

net::Task<Applied> catch_up(Context& context, std::string prefix) {
  if (prefix.starts_with(kPolicyRows))
    KR_CO_CHECK(co_await context.service.deps.rows.catch_up(context.metadata, std::move(prefix)));
  co_return Applied();
}

net::Task<Applied> confirm_rows(Context& context, const http::RequestHead& head) {
  return catch_up(context, parameter(head, "prefix"));
}

}  // namespace

net::Task<Digest> digest_parameter(Context& context, const http::RequestHead& head) {
  std::string text = parameter(head, "digest");
  text.erase(0, text.find('@') + 1);
  KR_CO_TRY(auto name, DigestName::parse(text.contains(':') ? text : "sha256:" + text));
  co_return co_await metadata::content_of(context.metadata, std::move(name));
}

net::Task<Applied> await_nodes(Context& context, std::string prefix, Applied applied) {
  const admin::Question question{.target = "/internal/v1/policy?prefix=" + http::query_escape(prefix),
                                 .timeout = std::chrono::seconds(10),
                                 .with_leaving = true};
  KR_CO_TRY(const auto answers, co_await admin::ask_nodes(context.cluster, question, catch_up(context, prefix)));
  for (const auto& [label, error] : answers.errors) applied.behind.push_back(label);
  co_return applied;
}

net::Task<Applied> set_row(Context& context, std::string name, std::optional<std::string> value, std::string warning) {
  KR_CO_TRY(const auto before, co_await metadata::get_setting(context.metadata, name));
  KR_CO_CHECK(co_await metadata::put_setting(context.metadata, {name, value, {}}));
  co_return co_await await_nodes(context, name, {.warning = before || value ? "" : warning});
}

void add_admin_routes(http::Router& router, Context& context) {
  add_disable_routes(router, context);
  add_block_routes(router, context);
  add_quota_routes(router, context);
  router.add(http::Method::kGet, "/where", http::Need::a_node(), handler(context, find_digest));
  router.add(http::Method::kGet, "/internal/v1/policy", http::Need::a_node(), handler(context, confirm_rows));
  router.add(http::Method::kGet, "/internal/v1/lent-secrets", http::Need::a_node(),
             [&context](http::Exchange& exchange) {
               return admin::respond(exchange, list_lent_secrets(context, exchange.request()));
             });
}

}  // namespace kraken::teams
