// Applies quotas and pull secrets before the handlers of other components run.

#include "src/access/decision.h"
#include "src/registry/answers.h"
#include "src/registry/mirror_request.h"
#include "src/teams/routes.h"

namespace kraken::teams {
namespace {

using http::Verb;

net::Task<> check_needs_no_secret(Context& context, const http::RequestHead& head, http::Need need) {
  if (!head.permits ||
      (need.verb <= Verb::kPull && head.subject.starts_with("agent:") && head.headers.has(kPassthroughHeader)))
    co_return Result<>();
  KR_CO_TRY(Repository repository, Repository::parse(access::repository_in(head, need)));
  if (registry::is_registry_path(head.path) && registry::names_registry(head)) {
    KR_CO_TRY(const auto mirrored, co_await registry::resolve_mirror(context.mirrors, head));
    repository = mirrored.value_or(repository);
  }
  co_return co_await context.service.pull_secrets.check_public(std::move(repository), access::object_read_by(head));
}

net::Task<> enforce(Context& context, http::Exchange& exchange, http::Need need, const http::Handler& inner) {
  const http::RequestHead& head = exchange.request();
  Service& service = context.service;
  if (service.pull_secrets.is_on()) KR_CO_CHECK(co_await check_needs_no_secret(context, head, need));
  const std::string repository(access::repository_in(head, need));
  const bool starts_upload = head.method == http::Method::kPost && head.path.contains("/blobs/");
  const bool puts_manifest =
      head.method == http::Method::kPut && registry::is_registry_path(head.path) && !need.goes_on;
  if (need.verb == Verb::kPush && (starts_upload || puts_manifest) && Repository::parse(repository)) {
    KR_CO_CHECK(co_await service.quotas.admit(repository));
    if (puts_manifest) service.activity.add({.name = repository, .subject = head.subject, .pushes = 1});
  }
  co_return co_await inner(exchange);
}

}  // namespace

http::Wrapper enforcing(Context& context) {
  return [&context](http::Handler inner, http::Need need) -> http::Handler {
    const bool applies =
        need.verb == Verb::kPush || (need.verb < Verb::kDelete && context.service.pull_secrets.is_on());
    if (need.who != http::Need::Who::kRight || !applies) return inner;
    return [&context, need, inner = std::move(inner)](http::Exchange& exchange) {
      return enforce(context, exchange, need, inner);
    };
  };
}

}  // namespace kraken::teams
