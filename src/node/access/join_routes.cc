#include "src/node/access/join_routes.h"

#include <nlohmann/json.hpp>

#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "src/net/identity.h"

namespace kraken::access {
namespace {

using http::Exchange;
using nlohmann::json;
using std::chrono::seconds;

constexpr std::size_t kBodyBytesMax = 32 * 1024;
constexpr std::uint32_t kUsesMax = 1'000'000;
constexpr std::int64_t kSecondsMax = 365 * 24 * 3600;

net::Task<json> read_object(Exchange& exchange) {
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kBodyBytesMax));
  json object = json::parse(body, nullptr, false);
  if (!object.is_object()) co_return fail(Code::kInvalidArgument, "the request body is not a JSON object");
  co_return object;
}

std::int64_t number_at(const json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_number_integer() ? found->get<std::int64_t>() : 0;
}

net::Task<void> answer(Exchange& exchange, int status, const json& body) {
  return api::reply_json(exchange, body.dump(), status);
}

net::Task<void> tell_authority(Joining& joining, Exchange& exchange) {
  KR_CO_TRY(const auto authority, joining.authority());
  KR_CO_TRY(const std::string issuer, co_await joining.issuer());
  co_return co_await answer(
      exchange, 200, {{"authority", authority.text}, {"authorities", joining.authorities()}, {"issuer", issuer}});
}

net::Task<void> join(Joining& joining, Exchange& exchange) {
  KR_CO_TRY(const json body, co_await read_object(exchange));
  Joining::Asked asked{.request = text_at(body, "request"),
                       .label = text_at(body, "label"),
                       .token = text_at(body, "token"),
                       .secret = text_at(body, "secret"),
                       .proof = text_at(body, "proof"),
                       .certificate = text_at(body, "certificate"),
                       .signature = from_base64(text_at(body, "signature")).value_or(""),
                       .audit = exchange.request().audit};
  if (const auto addresses = body.find("addresses"); addresses != body.end())
    for (const json& address : *addresses)
      if (address.is_string()) asked.addresses.push_back(address.get<std::string>());
  if (asked.audit && !asked.label.empty()) asked.audit->note("agent", asked.label);
  KR_CO_TRY(const auto joined, co_await joining.join(std::move(asked), exchange.request().remote_address));
  co_return co_await answer(
      exchange, 200,
      {{"certificate", joined.certificate}, {"authorities", joined.authorities}, {"proof", joined.proof}});
}

net::Task<void> list(Joining& joining, Exchange& exchange) {
  KR_CO_TRY(const auto tokens, co_await joining.tokens().list());
  const WallTime now = system_clock().wall();
  json out = json::array();
  for (const KnownToken& token : tokens)
    out.push_back({{"id", token.id},
                   {"uses", token.uses},
                   {"until", std::chrono::duration_cast<seconds>(token.until.time_since_epoch()).count()},
                   {"replaces", token.replaces},
                   {"problem", why_not(token, now)}});
  co_return co_await answer(exchange, 200, {{"tokens", std::move(out)}});
}

/// Whoever makes a token makes its secret, and tells nobody but its hash.
net::Task<void> add(Joining& joining, Exchange& exchange) {
  KR_CO_TRY(const json body, co_await read_object(exchange));
  const std::int64_t uses = number_at(body, "uses");
  const std::int64_t lasts = number_at(body, "seconds");
  const JoinToken form{.authority = std::string(64, '0'), .id = text_at(body, "id"), .secret = text_at(body, "hash")};
  if (uses < 1 || uses > kUsesMax || lasts < 1 || lasts > kSecondsMax || !JoinToken::parse(form.str()))
    co_return fail(
        Code::kInvalidArgument,
        "a join token requires an ID, the hash of its secret, 1 to {} uses and a lifetime of at most {} seconds",
        kUsesMax, kSecondsMax);
  KR_CO_TRY(const auto authority, joining.authority());
  const auto replaces = body.find("replaces");
  if (const auto& audit = exchange.request().audit) audit->note("join_token", form.id);
  KR_CO_CHECK(co_await joining.tokens().add({.id = form.id,
                                             .hash = form.secret,
                                             .uses = static_cast<std::uint32_t>(uses),
                                             .until = system_clock().wall() + seconds(lasts),
                                             .replaces = replaces != body.end() && *replaces == true}));
  co_return co_await answer(exchange, 201,
                            {{"authority", authority.fingerprint}, {"install", joining.install_command()}});
}

net::Task<void> revoke(Joining& joining, Exchange& exchange) {
  KR_CO_CHECK(co_await joining.tokens().revoke(exchange.param(0)));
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
  const auto for_admins = [&joining, has_guard](auto* handler) {
    return [&joining, has_guard, handler](Exchange& exchange) {
      return has_guard || has_operator_certificate(exchange.request()) ? handler(joining, exchange)
                                                                       : deny_tokens(joining);
    };
  };
  // Both decide by what is in the request: who joins has nothing else to show yet.
  serve(api::kCredentials.authority, tell_authority);
  serve(api::kCredentials.join, join);
  router.add(api::kCredentials.list_join_tokens, for_admins(list));
  router.add(api::kCredentials.add_join_token, for_admins(add));
  router.add(api::kCredentials.revoke_join_token, for_admins(revoke));
}

}  // namespace kraken::access
