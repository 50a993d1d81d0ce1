#include "src/teams/rules.h"

#include "src/access/gate.h"

namespace kraken::teams {
namespace {

using http::Action;
using http::Operation;

net::Task<http::Refusal> check_public(PullSecrets& secrets, const Operation& operation) {
  KR_CO_TRY(Repository repository, Repository::parse(operation.repository));
  KR_CO_CHECK(co_await secrets.check_public(std::move(repository), access::upstream_object(operation)));
  co_return std::nullopt;
}

net::Task<http::Refusal> check_quota(Quotas& quotas, Activity& activity, const Operation& operation) {
  KR_CO_CHECK(co_await quotas.admit(operation.repository));
  if (operation.route.action == Action::kPutManifest)
    activity.add({.name = operation.repository, .subject = operation.subject.name, .pushes = 1});
  co_return std::nullopt;
}

}  // namespace

http::Rule pull_secret_rule(PullSecrets& secrets) {
  return {[&secrets](const Operation& operation) {
            const http::Need& need = operation.route.need;
            return secrets.is_on() && operation.permits && need.who == http::Need::Who::kRight &&
                   need.verb < http::Verb::kDelete &&
                   !(need.verb <= http::Verb::kPull && access::checks_pull_secrets(operation));
          },
          std::bind_front(check_public, std::ref(secrets))};
}

http::Rule quota_rule(Quotas& quotas, Activity& activity) {
  return {[](const Operation& operation) {
            return http::Actions(Action::kStartUpload, Action::kPutManifest).has(operation.route.action) &&
                   Repository::parse(operation.repository);
          },
          std::bind_front(check_quota, std::ref(quotas), std::ref(activity))};
}

}  // namespace kraken::teams
