// Pull secrets between agents and nodes.

#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/core/repository_pattern.h"
#include "src/node/teams/routes.h"
#include "src/node/teams/stored.h"

namespace kraken::teams {
namespace {

net::Task<> review_secret(Context& context, http::Exchange& exchange) {
  constexpr std::size_t kBodyBytesMax = 64 << 10;
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kBodyBytesMax));
  auto request = parse_message<access::SecretReview>(body);
  if (!request || std::ranges::any_of(request->secret, [](char c) { return c == '\r' || c == '\n' || c == '\0'; }))
    co_return fail(Code::kInvalidArgument, "malformed review of a pull secret");
  if (context.service.deps.gate->authenticator().is_own(request->secret)) request->secret.clear();
  KR_CO_TRY(const auto verdict, co_await context.service.pull_secrets.review(*std::move(request)));
  co_return co_await api::reply(exchange, verdict);
}

net::Task<NameList> list_lent_secrets(Context& context, const http::RequestHead& head, api::Teams::Lender request) {
  if (!context.service.pull_secrets.is_on()) co_return NameList();
  if (head.permits) co_return fail(Code::kDenied, "only nodes get pull secrets");
  co_return NameList{context.service.deps.backends->secrets().of(request.repository)};
}

net::Task<Applied> open_cached(Context& context, api::Teams::Quota request) {
  KR_CO_TRY(const auto pattern, RepositoryPattern::parse(request.repositories));
  auto records = context.service.cached.all();
  KR_CO_TRY(const auto stored,
            co_await stored_in(context.metadata, request.repositories, metadata::Read::kLinearizable));
  for (const Usage& one : stored) records.try_emplace(one.name);
  Applied applied;
  for (const auto& [name, record] : records) {
    const auto repository = Repository::parse(name);
    if (!repository || !pattern.matches(*repository) || context.service.pull_secrets.why_closed(*repository).empty())
      continue;
    KR_CO_CHECK(co_await context.service.cached.record(*repository, {record.upstream, false}));
    applied.repositories.push_back(name);
  }
  if (applied.repositories.empty())
    co_return fail(Code::kNotFound,
                   "no repository of {} is closed; where an upstream checks pull secrets, it decides who may pull",
                   request.repositories);
  co_return co_await await_nodes(context, std::string(metadata::kCachedFrom.prefix), std::move(applied));
}

}  // namespace

void add_secret_routes(http::Router& router, Context& context) {
  const Binder serve(router, context);
  serve(api::kTeams.lent_secrets, list_lent_secrets);
  serve(api::kTeams.open_cached, open_cached);
  if (context.service.deps.gate != nullptr) serve(api::kTracker.review_secret, review_secret);
}

net::Task<Names> borrow_secrets(const admin::StatusDeps& cluster, std::function<bool(const std::string&)> is_up,
                                std::string repository) {
  const admin::Question question{.with_leaving = true, .only = std::move(is_up)};
  KR_CO_TRY(auto nodes, co_await admin::ask_nodes(cluster, api::kTeams.lent_secrets({repository}),
                                                  admin::ready(NameList()), question));
  Names secrets;
  for (NameList& node : nodes.values) std::ranges::move(node.names, std::back_inserter(secrets));
  co_return secrets;
}

}  // namespace kraken::teams
