// Pull secrets between agents and nodes.

#include "http/url.h"
#include "src/base/json_fields.h"
#include "src/teams/routes.h"

namespace kraken::teams {
namespace {

net::Task<access::SecretVerdict> review_secret(Context& context, http::Exchange& exchange) {
  constexpr std::size_t kBodyBytesMax = 64 << 10;
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kBodyBytesMax));
  auto request = parse_message<access::SecretReview>(body);
  if (!request || std::ranges::any_of(request->secret, [](char c) { return c == '\r' || c == '\n' || c == '\0'; }))
    co_return fail(Code::kInvalidArgument, "malformed review of a pull secret");
  if (context.service.deps.gate->authenticator().is_own(request->secret, !request->names_upstream))
    request->secret.clear();
  co_return co_await context.service.pull_secrets.review(*std::move(request));
}

}  // namespace

void add_secret_review_route(http::Router& router, Context& context) {
  router.add(http::Method::kPost, "/access/secret", http::Need::an_agent(), [&context](http::Exchange& exchange) {
    return admin::respond(exchange, review_secret(context, exchange));
  });
}

net::Task<NameList> list_lent_secrets(Context& context, const http::RequestHead& head) {
  if (!context.service.pull_secrets.is_on()) co_return NameList();
  if (head.permits) co_return fail(Code::kDenied, "only nodes get pull secrets");
  co_return NameList{context.service.deps.backends->secrets().of(parameter(head, "repository"))};
}

net::Task<Names> borrow_secrets(const admin::StatusDeps& cluster, std::function<bool(const std::string&)> is_up,
                                std::string repository) {
  const admin::Question question{.target = "/internal/v1/lent-secrets?repository=" + http::query_escape(repository),
                                 .with_leaving = true,
                                 .only = std::move(is_up)};
  KR_CO_TRY(auto nodes, co_await admin::ask_nodes(cluster, question, admin::ready(NameList())));
  Names secrets;
  for (NameList& node : nodes.values) std::ranges::move(node.names, std::back_inserter(secrets));
  co_return secrets;
}

}  // namespace kraken::teams
