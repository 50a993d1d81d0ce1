#include "src/node/teams/rules.h"

#include "config/values.h"
#include "src/node/access/gate.h"

namespace kraken::teams {
namespace {

using http::Action;
using http::Operation;

constexpr std::array kSigningClients{"cosign/", "notation/", "oras", "regclient/"};
net::Task<http::Refusal> check_public(PullSecrets& secrets, const Operation& operation) {
  KR_CO_TRY(Repository repository, Repository::parse(operation.repository));
  KR_CO_CHECK(co_await secrets.check_public(std::move(repository), access::upstream_object(operation)));
  co_return std::nullopt;
}

/// Whether the request may still turn out to need no room. The upload's meter then decides by its bytes. All others are
/// refused before they send any.
bool may_need_no_room(const Operation& operation) {
  const std::string_view client = operation.headers.first("User-Agent");
  const auto bytes = config::parse_integer(operation.headers.first("Content-Length")).value_or(0);
  return operation.mounts || (bytes > 0 && bytes <= kDocumentBytesMax) ||
         std::ranges::any_of(kSigningClients, [&](std::string_view name) { return client.starts_with(name); });
}

net::Task<http::Refusal> check_quota(Quotas& quotas, const Operation& operation) {
  KR_CO_TRY(Repository repository, Repository::parse(operation.repository));
  KR_CO_CHECK(co_await quotas.admit_upload(std::move(repository)));
  co_return std::nullopt;
}

net::Task<http::Refusal> count_push(Activity& activity, const Operation& operation) {
  activity.add({.name = operation.repository, .subject = operation.subject.name, .pushes = 1});
  co_return std::nullopt;
}

}  // namespace

http::Rule pull_secret_rule(PullSecrets& secrets, bool has_authentication) {
  return {[&secrets, has_authentication](const Operation& operation) {
            const http::Need& need = operation.route.need;
            return secrets.is_on() && (operation.permits || !has_authentication) &&
                   need.who == http::Need::Who::kRight && need.verb < http::Verb::kDelete &&
                   !(need.verb <= http::Verb::kPull && access::checks_pull_secrets(operation));
          },
          std::bind_front(check_public, std::ref(secrets))};
}

http::Rule quota_rule(Quotas& quotas) {
  return {[](const Operation& operation) {
            return operation.route.action == Action::kStartUpload && Repository::parse(operation.repository) &&
                   !may_need_no_room(operation);
          },
          std::bind_front(check_quota, std::ref(quotas))};
}

http::Rule push_counter(Activity& activity) {
  return {[](const Operation& operation) {
            return operation.route.action == Action::kPutManifest && Repository::parse(operation.repository);
          },
          std::bind_front(count_push, std::ref(activity))};
}

}  // namespace kraken::teams
