// Pull secrets between agents and nodes.

#include "src/api/uber.h"
#include "src/core/repository_pattern.h"
#include "src/node/teams/routes.h"
#include "src/node/teams/stored.h"

namespace kraken::teams {
namespace {

net::Task<access::SecretVerdict> review_secret(Context& context, access::SecretReview request) {
  if (std::ranges::any_of(request.secret, [](char c) { return c == '\r' || c == '\n' || c == '\0'; }))
    co_return fail(Code::kInvalidArgument, "malformed review of a pull secret");
  if (context.service.deps.gate->authenticator().is_own(request.secret)) request.secret.clear();
  co_return co_await context.service.pull_secrets.review(std::move(request));
}

net::Task<NameList> list_lent_secrets(Context& context, const http::RequestHead& head,
                                      api::Teams::OfRepository request) {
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

}  // namespace kraken::teams
