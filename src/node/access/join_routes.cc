#include "src/node/access/join_routes.h"

#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/net/identity.h"

namespace kraken::access {
namespace {

using http::Exchange;
using std::chrono::seconds;

constexpr std::uint32_t kUsesMax = 1'000'000;
constexpr std::int64_t kSecondsMax = 365 * 24 * 3600;

net::Task<api::Authority> tell_authority(Joining& joining) {
  KR_CO_TRY(const auto authority, joining.authority());
  KR_CO_TRY(std::string issuer, co_await joining.issuer());
  co_return api::Authority{authority.text, joining.authorities(), std::move(issuer)};
}

net::Task<api::AgentCertificate> join(Joining& joining, const http::RequestHead& head, api::AgentJoin body) {
  if (head.audit && !body.label.empty()) head.audit->note("agent", body.label);
  return joining.join(std::move(body), head.remote_address, head.audit);
}

net::Task<api::JoinTokenList> list(Joining& joining) {
  KR_CO_TRY(const auto tokens, co_await joining.tokens().list());
  const WallTime now = system_clock().wall();
  api::JoinTokenList listed;
  for (const KnownToken& token : tokens)
    listed.tokens.push_back({.id = token.id,
                             .problem = why_not(token, now),
                             .replaces = token.replaces,
                             .until = std::chrono::system_clock::to_time_t(token.until),
                             .uses = token.uses});
  co_return listed;
}

net::Task<void> add(Joining& joining, Exchange& exchange, api::NewJoinToken token) {
  const JoinToken form{.authority = std::string(64, '0'), .id = token.id, .secret = token.hash};
  if (token.uses < 1 || token.uses > kUsesMax || token.seconds < 1 || token.seconds > kSecondsMax ||
      !JoinToken::parse(form.str()))
    co_return fail(
        Code::kInvalidArgument,
        "a join token requires an ID, the hash of its secret, 1 to {} uses and a lifetime of at most {} seconds",
        kUsesMax, kSecondsMax);
  KR_CO_TRY(const auto authority, joining.authority());
  if (const auto& audit = exchange.request().audit) audit->note("join_token", token.id);
  KR_CO_CHECK(co_await joining.tokens().add({.id = token.id,
                                             .hash = token.hash,
                                             .uses = static_cast<std::uint32_t>(token.uses),
                                             .until = system_clock().wall() + seconds(token.seconds),
                                             .replaces = token.replaces}));
  http::Answer answer = api::write_response(api::AddedJoinToken{authority.fingerprint, joining.install_command()});
  answer.status = 201;
  co_return co_await api::send_answer(exchange, std::move(answer));
}

net::Task<void> revoke(Joining& joining, Exchange& exchange, api::ById token) {
  KR_CO_CHECK(co_await joining.tokens().revoke(std::move(token.id)));
  co_return co_await exchange.reply(204);
}

/// Without access control, the administrators are the holders of node and client certificates. Loopback proves nothing,
/// because a reverse proxy or an agent may run on this host.
bool has_operator_certificate(const http::RequestHead& head) {
  const auto identity =
      head.certificate ? net::Identity::parse(head.certificate->chain.front().identity) : std::nullopt;
  return identity && (identity->role == "node" || identity->role == "client");
}

net::Task<void> deny_tokens(const Joining& joining) {
  KR_CO_CHECK(joining.authority());  // the more useful error on a node without TLS
  co_return fail(Code::kDenied,
                 "join tokens require a node or client certificate; run the command as root on a node, or set "
                 "KRAKEN_CA and KRAKEN_CERT");
}

}  // namespace

void add_join_routes(http::Router& router, Joining& joining, bool has_guard) {
  const api::Binder serve(router, std::ref(joining));
  const auto serve_admins = [&](const auto& route, auto* handler) {
    router.add(route, [&joining, has_guard, bound = serve.bind(route, handler)](Exchange& exchange) {
      return has_guard || has_operator_certificate(exchange.request()) ? bound(exchange) : deny_tokens(joining);
    });
  };
  // Both decide by what is in the request: who joins has nothing else to show yet.
  serve(api::kCredentials.authority, tell_authority);
  serve(api::kCredentials.join, join);
  serve_admins(api::kCredentials.list_join_tokens, list);
  serve_admins(api::kCredentials.add_join_token, add);
  serve_admins(api::kCredentials.revoke_join_token, revoke);
}

}  // namespace kraken::access
