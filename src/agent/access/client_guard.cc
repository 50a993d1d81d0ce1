#include "src/agent/access/client_guard.h"

#include "config/host.h"
#include "http/errors.h"
#include "http/forwarded.h"
#include "src/access/decision.h"
#include "src/access/pattern_set.h"
#include "src/access/token_route.h"
#include "src/api/registry.h"
#include "src/net/deadline.h"
#include "src/registry/answers.h"
#include "src/registry/mirror_request.h"
#include "src/registry/rules.h"

namespace kraken::agent {
namespace {

using http::Need;
using http::Operation;
using http::Refusal;

/// The agent's own error writer follows Uber Kraken, which has 500 for nearly everything.
net::Task<Refusal> refusing_on_error(const Operation& operation, net::Task<Refusal> deciding) {
  auto refusal = co_await std::move(deciding);
  if (refusal) co_return refusal;
  if (operation.route.api != http::Api::kOci) co_return http::plain_error(operation, refusal.error());
  const bool is_manifest = operation.route.action == http::Action::kReadManifest;
  co_return registry::answer_of(refusal.error(), is_manifest ? registry::kManifestErrors : registry::kBlobErrors);
}

/// What an approval allows. The agent knows no other permissions of its clients.
void restrict_to_approval(Operation& operation, const std::vector<std::string>& listable_patterns = {}) {
  access::PatternSet listable;
  for (const std::string& pattern : listable_patterns) listable.add(pattern);
  operation.permits = [approved = operation.repository, listable = std::move(listable)](http::Verb verb,
                                                                                        std::string_view repository) {
    if (verb == http::Verb::kList) return !listable.matches(repository).empty();
    return verb == http::Verb::kPull && !approved.empty() && repository == approved;
  };
}

}  // namespace

ClientGuard::ClientGuard(const config::AgentConfig::Agent& config, Deps deps)
    : deps_(std::move(deps)),
      authenticates_local_(config.access == "user"),
      trusted_networks_(config::HostList::parse(config.trusted_networks).value()),
      reviewer_(deps_.cluster) {}

/// Until a node says otherwise, an agent with a certificate assumes that it has private content to protect.
bool ClientGuard::is_on() const { return !deps_.peer_access.is_known() || deps_.peer_access.has_rights(); }

bool ClientGuard::is_local(const Operation& operation) const {
  if (trusted_networks_.has({}, operation.remote_address)) return true;
  return config::is_loopback(operation.remote_address) && !http::is_proxied(operation.headers);
}

bool ClientGuard::is_own(const Operation& operation) const {
  return operation.way.is_certified && operation.way.identity == deps_.certificates.identity();
}

/// Whether the client acts with the agent's own permissions.
bool ClientGuard::is_exempt(const Operation& operation) const {
  if (is_own(operation)) return true;
  const http::Route& route = operation.route;
  using enum http::Action;
  // These reach cached content without naming a repository.
  if (deps_.cluster.checks_pull_secrets() && route.need == Need::a_node() &&
      http::Actions(kReadBlob, kDeleteBlob, kPrefetch).has(route.action))
    return false;
  return is_local(operation) && (!authenticates_local_ || route.need == Need::a_monitor());
}

http::Rules ClientGuard::rules() {
  const auto exposes_credentials = [this](const Operation& operation) {
    const bool is_private = operation.way.is_secure || operation.way.by_trusted_proxy || is_local(operation) ||
                            config::is_loopback(operation.remote_address);
    return !is_private && deps_.peer_access.has_rights() &&
           (operation.headers.has("Authorization") || operation.route.action == http::Action::kLogIn);
  };
  const auto may_need_secret = [this](const Operation& operation) {
    return deps_.cluster.checks_pull_secrets() && operation.route.names_repository();
  };
  const auto needs_review = [this](const Operation& operation) {
    return !operation.permits && operation.route.need != Need::nothing() && !is_exempt(operation);
  };
  const auto reads_content = [](const Operation& operation) {
    return !operation.object.empty() &&
           http::Actions(http::Action::kReadBlob, http::Action::kReadManifest).has(operation.route.action);
  };
  const auto may_see_other_teams = [this](const Operation& operation) {
    return deps_.cluster.checks_pull_secrets() && operation.route.need == Need::a_node() && !operation.permits &&
           operation.route.action == http::Action::kShow && !is_own(operation);
  };
  http::Rule mirror = registry::mirror_rule(deps_.mirrors);
  mirror.decide = [decide = mirror.decide](Operation& operation) {
    return refusing_on_error(operation, decide(operation));
  };
  return {rule([this](const Operation&) { return !deps_.peer_access.is_known(); }, &ClientGuard::await_heartbeat),
          mirror,
          rule(exposes_credentials, &ClientGuard::refuse_credentials),
          rule(may_need_secret, &ClientGuard::check_pull_secret),
          rule(needs_review, &ClientGuard::check_permission),
          rule(may_see_other_teams, &ClientGuard::hide_names),
          registry::alias_rule(deps_.aliases),
          rule(reads_content, &ClientGuard::check_membership)};
}

http::Rule ClientGuard::rule(std::function<bool(const Operation&)> applies,
                             net::Task<Refusal> (ClientGuard::*decide)(Operation&)) {
  return {[this, applies](const Operation& operation) {
            const http::Route& route = operation.route;
            return is_on() && (route.need != Need::nothing() || route.action == http::Action::kLogIn) &&
                   applies(operation);
          },
          [this, decide](Operation& operation) { return refusing_on_error(operation, (this->*decide)(operation)); }};
}

/// The first heartbeat tells a new agent what to enforce.
net::Task<Refusal> ClientGuard::await_heartbeat(Operation& /*operation*/) {
  while (!deps_.peer_access.is_known() && system_clock().monotonic() < started_ + std::chrono::seconds(3))
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(20)));
  co_return std::nullopt;
}

net::Task<Refusal> ClientGuard::refuse_credentials(Operation& /*operation*/) {
  co_return fail(Code::kDenied, "credentials from other hosts require TLS; use https://");
}

/// Local clients may watch transfers, but with pull secrets they belong to different teams.
net::Task<Refusal> ClientGuard::hide_names(Operation& operation) {
  restrict_to_approval(operation);
  co_return std::nullopt;
}

net::Task<Refusal> ClientGuard::check_pull_secret(Operation& operation) {
  // Only with `?ns=` are a client's credentials those of the upstream, rather than of this agent's address.
  access::SecretReview secret{
      .object = access::upstream_object(operation),
      .names_upstream = operation.mirror == Operation::Mirror::kUpstream && !operation.registry.empty()};
  KR_CO_TRY(secret.repository, Repository::parse(operation.repository));
  if (secret.names_upstream) secret.secret = operation.headers.first("Authorization");
  KR_CO_TRY(const auto verdict, co_await secrets_.review(std::move(secret), operation.remote_address));
  if (verdict.status == 200) restrict_to_approval(operation);
  if (verdict.status == 200 || verdict.status == access::SecretVerdict::kNotNeeded) co_return std::nullopt;
  if (verdict.status != 401) co_return fail(http::code_of(verdict.status), "{}", verdict.message);
  http::Answer answer = access::error_response(operation, 401, "UNAUTHORIZED", verdict.message);
  answer.headers.add("WWW-Authenticate", verdict.challenge);
  co_return answer;
}

net::Task<Refusal> ClientGuard::check_permission(Operation& operation) {
  access::Review review{http::RequestHead::of(operation), operation.certificate ? operation.certificate->pem.text : ""};
  // The challenge names this host. Its token requests must not look like those for Docker Hub.
  if (const std::string_view host = operation.headers.first("Host");
      operation.mirror != Operation::Mirror::kNone && host.starts_with(registry::kDockerHubMirrorHost))
    review.head.headers.set("Host", "127.0.0.1" + std::string(host.substr(registry::kDockerHubMirrorHost.size())));
  auto result = co_await reviewer_.review(std::move(review));
  if (!result && result.error().code == Code::kNotFound) {
    if (!deps_.peer_access.has_rights()) co_return std::nullopt;
    co_return fail(
        Code::kUnavailable,
        "the node does not check an agent's clients; enable `access` on all nodes, or set agent.trusted_networks");
  }
  KR_CO_CHECK(result);
  if (operation.route.need == Need::a_node() && !result->response) result->listable = {"**"};
  restrict_to_approval(operation, result->listable);
  co_return std::move(result->response);
}

/// A permission on one repository must not open the whole cache. For exempt clients this only ends the serving of
/// deleted or revoked content, so it yields to an outage, and is left to the nodes for what must be downloaded anyway.
net::Task<Refusal> ClientGuard::check_membership(Operation& operation) {
  const std::string& text = operation.object;
  const bool is_bare = operation.route.api == http::Api::kUber && operation.route.names_blob() && !text.contains(':');
  const auto name = DigestName::parse(is_bare ? "sha256:" + text : text);
  if (!name || (!operation.permits && !deps_.peer_access.has_rights())) co_return std::nullopt;
  const auto confirmed = co_await check_blob(operation, operation.content.value_or(name->key()));
  if (!confirmed && confirmed.error().code == Code::kNotFound)
    co_return fail(Code::kNotFound, "digest {} not found", name->str());
  KR_CO_CHECK(confirmed);
  co_return std::nullopt;
}

net::Task<void> ClientGuard::check_blob(const Operation& operation, Digest digest) {
  const bool is_trusted = !operation.permits && !deps_.cluster.checks_pull_secrets();
  if (is_trusted && (!deps_.peer_access.has_rights() || !deps_.is_cached(digest))) co_return Result<>();
  using enum NamedBlobs::Unconfirmed;
  co_return co_await deps_.names.confirm(operation.repository, digest, is_trusted ? kServe : kRefuse);
}

net::Task<void> ClientGuard::relay_token(http::Exchange& exchange) {
  if (!is_on())
    co_return co_await exchange.reply(404, {{"Content-Type", "text/plain; charset=utf-8"}}, "404 page not found\n");
  KR_CO_TRY(std::string form, co_await exchange.read_all(access::kTokenFormBytesMax));
  auto result = co_await reviewer_.review({.head = exchange.request(), .form = std::move(form)});
  if (result && !result->response) result = fail(Code::kProtocol, "the node returned no token");
  co_return co_await registry::send(exchange,
                                    result ? *std::move(result->response) : registry::answer_of(result.error(), {}));
}

void add_token_route(http::Router& router, ClientGuard& guard) {
  router.add(api::kCredentials.agent_token, std::bind_front(&ClientGuard::relay_token, &guard));
}

}  // namespace kraken::agent
