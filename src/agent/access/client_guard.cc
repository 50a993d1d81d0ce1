#include "src/agent/access/client_guard.h"

#include "config/host.h"
#include "http/errors.h"
#include "http/forwarded.h"
#include "src/access/decision.h"
#include "src/access/pattern_set.h"
#include "src/access/token_route.h"
#include "src/net/deadline.h"
#include "src/registry/answers.h"
#include "src/registry/mirror_request.h"

namespace kraken::agent {
namespace {

using http::Need;

http::Answer failure_response(const http::RequestHead& head, const Error& error) {
  if (!registry::is_registry_path(head.path)) return http::plain_error(head, error);
  return registry::answer_of(error,
                             head.path.contains("/manifests/") ? registry::kManifestErrors : registry::kBlobErrors);
}

/// The blob or manifest that the route reads by digest.
std::optional<DigestName> content_in(const http::RequestHead& head, const Need& need) {
  if (need.who != Need::Who::kRight || head.params.size() < 2) return std::nullopt;
  std::string_view route = head.path;
  if (route.ends_with('/')) route.remove_suffix(1);
  if (route.substr(0, route.rfind('/')).ends_with("/referrers")) return std::nullopt;  // the subject need not exist
  const std::string& text = head.params[1];
  const bool is_bare = !registry::is_registry_path(head.path) && !text.contains(':');  // as Uber Kraken's API allows
  auto name = DigestName::parse(is_bare ? "sha256:" + text : text);
  return name ? std::optional(*std::move(name)) : std::nullopt;
}

}  // namespace

ClientGuard::ClientGuard(const config::AgentConfig::Agent& config, Deps deps)
    : deps_(std::move(deps)),
      authenticates_local_(config.access == "user"),
      trusted_networks_(config::HostList::parse(config.trusted_networks).value()),
      reviewer_(deps_.cluster) {}

/// Until a node says otherwise, an agent with a certificate assumes that it has private content to protect.
bool ClientGuard::is_on() const { return !deps_.peer_access.is_known() || deps_.peer_access.has_rights(); }

bool ClientGuard::is_local(const http::RequestHead& head) const {
  if (trusted_networks_.has({}, head.remote_address)) return true;
  return config::is_loopback(head.remote_address) && !http::is_proxied(head.headers);
}

net::Task<http::Guard::Verdict> ClientGuard::judge(http::RequestHead& head, const http::Way& way, Need need) {
  if (!is_on() || (need == Need::nothing() && head.path != "/token")) co_return Verdict{};
  // The first heartbeat tells a new agent what to enforce.
  while (!deps_.peer_access.is_known() && system_clock().monotonic() < started_ + std::chrono::seconds(3))
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(20)));
  auto verdict = co_await admit(head, way, need);
  if (!verdict) co_return Verdict{failure_response(head, verdict.error())};
  co_return verdict;
}

net::Task<http::Guard::Verdict> ClientGuard::admit(http::RequestHead& head, const http::Way& way, Need need,
                                                   access::SecretReview secret) {
  // The handler will read the repository that ?ns= selects, so that is the one to check.
  if (registry::names_registry(head) && need.who == Need::Who::kRight && registry::is_registry_path(head.path)) {
    KR_CO_TRY(const Repository asked, Repository::parse(head.params.front()));
    KR_CO_TRY(const auto mirrored, co_await registry::resolve_mirror(deps_.mirrors, head));
    http::RequestHead resolved = head;
    resolved.params.front() = mirrored.value_or(asked).str();
    resolved.query_string.clear();
    if (head.headers.first("Host").starts_with(registry::kDockerHubMirrorHost))
      resolved.headers.set(
          "Host", "127.0.0.1" + std::string(head.headers.first("Host").substr(registry::kDockerHubMirrorHost.size())));
    co_return co_await admit(resolved, way, need,
                             {.names_upstream = mirrored.has_value(), .names_other_registry = !mirrored});
  }
  const bool local = is_local(head);
  const bool has_own_key = way.is_certified && way.identity == deps_.certificates.identity();

  const bool is_private = way.is_secure || way.by_trusted_proxy || local || config::is_loopback(head.remote_address);
  if (!is_private && deps_.peer_access.has_rights() && (head.headers.has("Authorization") || head.path == "/token"))
    co_return fail(Code::kDenied, "credentials from other hosts require TLS; use https://");
  const bool has_private_content = deps_.cluster.checks_pull_secrets();
  if (has_private_content && need.who == Need::Who::kRight) {
    KR_CO_TRY(auto verdict, co_await check_pull_secret(head, need, std::move(secret)));
    if (verdict) co_return *std::move(verdict);
  }
  // Administrative routes with a parameter reach cached content without naming a repository.
  const bool is_exempt = local && (!authenticates_local_ || need == Need::a_monitor()) &&
                         !(has_private_content && need == Need::a_node() && !head.params.empty());
  if (has_own_key || is_exempt) co_return co_await check_content(head, need, true);
  if (need == Need::nothing()) co_return Verdict{};

  auto result = co_await reviewer_.review({.head = head,
                                           .need = need,
                                           .is_secure = way.is_secure,
                                           .certificate = head.certificate ? head.certificate->pem.text : ""});
  if (!result && result.error().code == Code::kNotFound) {
    if (!deps_.peer_access.has_rights()) co_return Verdict{};
    co_return fail(
        Code::kUnavailable,
        "the nodes run a release that cannot check an agent's clients; upgrade them, or set agent.trusted_networks");
  }
  if (!result) co_return std::unexpected(std::move(result).error());
  if (result->response) co_return Verdict{std::move(result->response)};

  access::PatternSet listable;
  for (const std::string& pattern : result->listable) listable.add(pattern);
  head.permits = [listable = std::move(listable)](http::Verb verb, std::string_view repository) {
    return verb == http::Verb::kList && !listable.matches(repository).empty();
  };
  co_return co_await check_content(head, need, false);
}

net::Task<std::optional<http::Guard::Verdict>> ClientGuard::check_pull_secret(const http::RequestHead& head, Need need,
                                                                              access::SecretReview secret) {
  KR_CO_TRY(secret.repository, Repository::parse(access::repository_in(head, need)));
  secret.object = access::object_read_by(head);
  if (!secret.names_other_registry) secret.secret = head.headers.first("Authorization");
  KR_CO_TRY(const auto verdict, co_await secrets_.review(std::move(secret), head.remote_address));
  if (verdict.status == access::SecretVerdict::kNotNeeded) co_return std::nullopt;
  if (verdict.status == 200) co_return co_await check_content(head, need, false);
  if (verdict.status != 401) co_return fail(http::code_of(verdict.status), "{}", verdict.message);
  http::Answer answer = access::error_response(head, 401, "UNAUTHORIZED", verdict.message);
  answer.headers.add("WWW-Authenticate", verdict.challenge);
  co_return Verdict{std::move(answer)};
}

/// A permission on one repository must not open the whole cache. For exempt clients this only ends the serving of
/// deleted or revoked content, so it yields to an outage, and is left to the nodes for what must be downloaded anyway.
net::Task<http::Guard::Verdict> ClientGuard::check_content(const http::RequestHead& head, Need need, bool is_exempt) {
  const auto name = content_in(head, need);
  if (!name || (is_exempt && !deps_.peer_access.has_rights())) co_return Verdict{};
  Digest digest = name->key();
  if (name->is_sha512()) {
    KR_CO_TRY(digest, co_await deps_.aliases.find(*name));
  }
  const auto confirmed = co_await confirm(head.params.front(), digest, is_exempt);
  if (confirmed) co_return Verdict{};
  if (confirmed.error().code == Code::kNotFound) co_return fail(Code::kNotFound, "digest {} not found", name->str());
  co_return std::unexpected(confirmed.error());
}

net::Task<void> ClientGuard::check_blob(const http::RequestHead& head, Digest digest) {
  return confirm(head.params.front(), digest, !head.permits);
}

net::Task<void> ClientGuard::confirm(std::string repository, Digest digest, bool is_exempt) {
  is_exempt &= !deps_.cluster.checks_pull_secrets();
  if (is_exempt && (!deps_.peer_access.has_rights() || !deps_.is_cached(digest))) co_return Result<>();
  using enum NamedBlobs::Unconfirmed;
  co_return co_await deps_.names.confirm(std::move(repository), digest, is_exempt ? kServe : kRefuse);
}

net::Task<void> ClientGuard::relay_token(http::Exchange& exchange) {
  if (!is_on())
    co_return co_await exchange.reply(404, {{"Content-Type", "text/plain; charset=utf-8"}}, "404 page not found\n");
  KR_CO_TRY(std::string form, co_await exchange.read_all(access::kTokenFormBytesMax));
  auto result =
      co_await reviewer_.review({.head = exchange.request(), .need = Need::nothing(), .form = std::move(form)});
  if (result && !result->response) result = fail(Code::kProtocol, "the node returned no token");
  co_return co_await registry::send(exchange,
                                    result ? *std::move(result->response) : registry::answer_of(result.error(), {}));
}

void add_token_route(http::Router& router, ClientGuard& guard) {
  for (const auto method : {http::Method::kGet, http::Method::kPost})
    router.add(method, "/token", Need::nothing(),
               [&guard](http::Exchange& exchange) { return guard.relay_token(exchange); });
}

}  // namespace kraken::agent
