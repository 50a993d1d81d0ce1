#include "src/agent/access/client_guard.h"

#include "config/host.h"
#include "http/browsers.h"
#include "http/errors.h"
#include "http/forwarded.h"
#include "src/api/registry.h"
#include "src/core/pattern_set.h"
#include "src/net/deadline.h"
#include "src/registry/auth/challenge.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/mirror_request.h"
#include "src/registry/oci/rules.h"

namespace kraken::agent {
namespace {

using http::Need;
using http::Operation;
using http::Refusal;

constexpr Duration kHeartbeatWait = std::chrono::seconds(3);

/// The agent's own error writer follows Uber Kraken, which has 500 for nearly everything.
net::Task<Refusal> refusing_on_error(const Operation& operation, net::Task<Refusal> deciding) {
  auto refusal = co_await std::move(deciding);
  if (refusal) co_return refusal;
  if (operation.route.api != http::Api::kOci) co_return http::plain_error(operation, refusal.error());
  const bool is_manifest = operation.route.action == http::Action::kReadManifest;
  co_return registry::answer_of(refusal.error(), is_manifest ? registry::kManifestErrors : registry::kBlobErrors);
}

/// The agent does not know what anyone may read.
net::Task<Refusal> keep_from_caches(Operation& operation) {
  operation.is_private = [](const Operation& read) { return read.route.need != Need::nothing(); };
  co_return std::nullopt;
}

/// What an approval allows. The agent knows no other permissions of its clients.
void restrict_to_approval(Operation& operation, const std::vector<std::string>& listable_patterns = {}) {
  PatternSet listable;
  for (const std::string& pattern : listable_patterns) listable.add(pattern);
  operation.permits = [approved = operation.repository, listable = std::move(listable)](http::Verb verb,
                                                                                        std::string_view repository) {
    if (verb == http::Verb::kList) return !listable.matches(repository).empty();
    return verb == http::Verb::kPull && !approved.empty() && repository == approved;
  };
}

/// Single addresses and loopback networks. A wider network includes this host only by chance.
config::HostList naming_this_host(std::vector<std::string> networks) {
  std::erase_if(networks, [](const std::string& network) {
    const std::size_t slash = network.find('/');
    const bool is_single = slash == std::string::npos || network.ends_with(network.contains(':') ? "/128" : "/32");
    return !is_single && !config::is_loopback(network.substr(0, slash));
  });
  return config::HostList::parse(networks).value();
}

/// Why a client on this host needs credentials.
std::string not_trusted(const http::Way& way) {
  if (!way.account)
    return "the agent cannot tell which account owns this connection; use credentials, or run the agent outside a "
           "user namespace, on a kernel with the module tcp_diag";
  return fmt::format(
      "account {} does not have the agent's permissions; use credentials, run as root, or list it in agent.local_users",
      *way.account);
}

net::Task<Refusal> await_until(MonotonicTime end, std::function<bool()> is_known) {
  while (!is_known() && system_clock().monotonic() < end)
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(20)));
  co_return std::nullopt;
}

}  // namespace

ClientGuard::ClientGuard(const config::AgentConfig::Agent& config, Deps deps)
    : deps_(std::move(deps)),
      authenticates_local_(config.access == "user"),
      trusted_networks_(config::HostList::parse(config.trusted_networks).value()),
      trusted_accounts_(naming_this_host(config.trusted_networks)),
      reviewer_(deps_.cluster) {}

/// Until a node says otherwise, an agent with a certificate assumes that it has private content to protect.
bool ClientGuard::is_on() const { return !deps_.peer_access.is_known() || deps_.peer_access.has_rights(); }

ClientGuard::Client ClientGuard::client_of(const Operation& operation) const {
  const std::string& address = operation.remote_address;
  if (trusted_accounts_.has({}, address)) return Client::kTrusted;
  const bool is_loopback = config::is_loopback(address);
  if (is_loopback ? http::is_proxied(operation.headers) : !trusted_networks_.has({}, address)) return Client::kRemote;
  const bool is_account = is_loopback || (operation.way.is_from_this_host && !operation.way.by_trusted_proxy);
  return !is_account || deps_.local_users.has(operation.way.account) ? Client::kTrusted : Client::kOtherAccount;
}

/// Under a foreign name, a client with credentials gets only what a node grants for them.
bool ClientGuard::goes_by_address(const Operation& operation) const {
  if (!is_on()) return true;
  if (client_of(operation) == Client::kRemote) return false;
  if (authenticates_local_ && operation.route.need != Need::a_monitor()) return false;
  const bool has_credentials =
      !access::credentials(operation, "Basic").empty() || !access::credentials(operation, "Bearer").empty();
  return !has_credentials || deps_.own_names.has(operation.headers.first("Host"));
}

/// Whether the client needs permissions of its own, which no node checks for this agent.
bool ClientGuard::is_shut_out(const Operation& operation) const {
  const bool is_served = is_on() ? deps_.certificates.server() != nullptr : deps_.terms.is_open();
  if (is_served || operation.route.action == http::Action::kProbe) return false;
  const Client client = client_of(operation);
  if (client == Client::kRemote && !config::is_loopback(operation.way.peer)) return true;
  return client != Client::kTrusted && deps_.terms.is_refused() && operation.route.need == Need::a_node();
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
  return client_of(operation) == Client::kTrusted && goes_by_address(operation);
}

http::Rules ClientGuard::rules() {
  const auto exposes_credentials = [this](const Operation& operation) {
    const bool is_private = operation.way.is_secure || operation.way.by_trusted_proxy ||
                            config::is_loopback(operation.remote_address) || client_of(operation) != Client::kRemote;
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
  const auto depends_on_terms = [this](const Operation& operation) {
    return !deps_.terms.is_known() && operation.route.action != http::Action::kProbe &&
           (client_of(operation) == Client::kRemote || !deps_.own_names.has(operation.headers.first("Host")));
  };
  const auto refuse = [this](Operation& operation) { return refusing_on_error(operation, shut_out(operation)); };
  http::Rule mirror = registry::mirror_rule(deps_.mirrors);
  mirror.decide = [decide = mirror.decide](Operation& operation) {
    return refusing_on_error(operation, decide(operation));
  };
  return {rule([this](const Operation&) { return !deps_.peer_access.is_known(); }, &ClientGuard::await_heartbeat),
          {depends_on_terms, std::bind_front(&ClientGuard::await_terms, this)},
          http::cross_site_rule(),
          http::own_name_rule(
              {deps_.own_names, deps_.trusted_proxies, std::bind_front(&ClientGuard::goes_by_address, this)}),
          {std::bind_front(&ClientGuard::is_shut_out, this), refuse},
          mirror,
          rule(exposes_credentials, &ClientGuard::refuse_credentials),
          rule(may_need_secret, &ClientGuard::check_pull_secret),
          rule(needs_review, &ClientGuard::check_permission),
          rule(may_see_other_teams, &ClientGuard::hide_names),
          {[this](const Operation&) { return is_on(); }, keep_from_caches},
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
  return await_until(started_ + kHeartbeatWait, [this] { return deps_.peer_access.is_known(); });
}

/// The nodes may have come up since the last heartbeat failed.
net::Task<Refusal> ClientGuard::await_terms(Operation& /*operation*/) {
  deps_.report_soon();
  return await_until(system_clock().monotonic() + kHeartbeatWait, [this] {
    return deps_.terms.is_refused() || (deps_.terms.is_known() && deps_.peer_access.is_known());
  });
}

net::Task<Refusal> ClientGuard::shut_out(Operation& operation) {
  if (!deps_.terms.is_known())
    co_return fail(Code::kUnavailable, "no node has told this agent yet whether it may serve other hosts");
  if (client_of(operation) == Client::kOtherAccount) co_return fail(Code::kDenied, "{}", not_trusted(operation.way));
  co_return fail(Code::kDenied,
                 "this agent serves only its own host, because the cluster is not open; enroll it, list the client in "
                 "agent.trusted_networks, or set access.open on the nodes");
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
  const bool is_other_account = client_of(operation) == Client::kOtherAccount && goes_by_address(operation);
  review.is_local = is_other_account;
  // The challenge names this host. Its token requests must not look like those for Docker Hub.
  if (const std::string_view host = operation.headers.first("Host");
      operation.mirror != Operation::Mirror::kNone && host.starts_with(registry::kDockerHubMirrorHost))
    review.head.headers.set("Host", "127.0.0.1" + std::string(host.substr(registry::kDockerHubMirrorHost.size())));
  auto result = co_await reviewer_.review(std::move(review));
  if (!result && result.error().code == Code::kNotFound) {
    deps_.report_soon();  // the cluster may have been opened
    co_return fail(Code::kUnavailable, "the node does not check an agent's clients; try again");
  }
  KR_CO_CHECK(result);
  // A challenge with an error is about credentials that the client has sent.
  if (auto& denial = result->response; is_other_account && denial && denial->status == 401 &&
                                       !denial->headers.first("WWW-Authenticate").contains("error="))
    denial->body = access::error_response(operation, 401, "UNAUTHORIZED", not_trusted(operation.way)).body;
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
    co_return fail(Code::kNotFound, "digest {} not found", *name);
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
  http::Answer answer = result ? *std::move(result->response) : registry::answer_of(result.error(), {});
  co_return co_await registry::send(exchange, std::move(answer));
}

void add_token_route(http::Router& router, ClientGuard& guard) {
  router.add(api::kCredentials.agent_token, std::bind_front(&ClientGuard::relay_token, &guard));
}

}  // namespace kraken::agent
