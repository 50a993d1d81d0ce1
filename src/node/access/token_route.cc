#include "src/node/access/token_route.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "http/url.h"
#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/base/human.h"
#include "src/registry/oci/answers.h"

namespace kraken::access {
namespace {

using http::Exchange;

struct TokenForm {
  std::string login;  // "user:password" of a form
  std::vector<std::string> scopes;
  bool wants_refresh_token = false;
};

/// GET has it in the query, POST in a form (docker's "OAuth2" tokens). kUnsupported: an unknown grant type.
Result<TokenForm> asked_in(std::string_view form, bool is_form) {
  TokenForm asked;
  std::string grant;
  std::string user;
  std::string password;
  for (const auto& [key, value] : http::parse_query(form)) {
    if (key == "scope") asked.scopes.push_back(value);
    if (key == "grant_type") grant = value;
    if (key == "username") user = value;
    if (key == "password" || key == "refresh_token") password = value;
    asked.wants_refresh_token |=
        (key == "offline_token" && value == "true") || (key == "access_type" && value == "offline");
  }
  if (!is_form) return asked;
  if (grant != "password" && grant != "refresh_token")
    return fail(Code::kUnsupported, "unsupported grant type; use password or refresh_token");
  asked.login = user + ":" + password;
  return asked;
}

net::Task<> answer_token(Gate& gate, Exchange& exchange) {
  KR_CO_TRY(std::string form, co_await exchange.read_all(kTokenFormBytesMax));
  auto answer = co_await issue_token(gate, exchange.request(), std::move(form));
  http::Answer response = answer ? *std::move(answer) : registry::answer_of(answer.error(), {});
  co_return co_await registry::send(exchange, std::move(response));
}

/// A setting names a claim, or with a leading slash a part of one.
std::string top_level_claim(const std::string& name) {
  return name.starts_with('/') ? name.substr(1, name.find('/', 1) - 1) : name;
}

std::set<std::string> claims_used_by(const config::Issuer& issuer) {
  std::set<std::string> names{top_level_claim(issuer.user), top_level_claim(issuer.groups)};
  for (const auto& required : issuer.claims) names.insert(top_level_claim(required.first));
  if (names.contains("email")) names.insert("email_verified");
  names.erase("");
  return names;
}

net::Task<> describe_sso(const Gate& gate, Exchange& exchange) {
  for (const config::Issuer& issuer : gate.issuers()) {
    if (issuer.client_id.empty()) continue;
    nlohmann::json body{{"issuer", issuer.issuer},
                        {"client_id", issuer.client_id},
                        {"scopes", issuer.scopes.empty() ? "openid profile email offline_access" : issuer.scopes}};
    if (!issuer.client_secret.empty()) body["client_secret"] = issuer.client_secret;
    body["claims"] = claims_used_by(issuer);
    if (!issuer.groups.empty()) body["groups_claim"] = top_level_claim(issuer.groups);
    return api::reply_json(exchange, body.dump());
  }
  return exchange.reply(404);
}

}  // namespace

net::Task<http::Answer> issue_token(Gate& gate, const http::RequestHead& head, std::string form, std::string agent) {
  const bool is_form = head.method == http::Method::kPost;
  auto asked = asked_in(is_form ? form : head.query_string, is_form);
  if (!asked) co_return registry::refuse(400, "UNSUPPORTED", asked.error().detail);
  auto scopes = parse_scopes(asked->scopes);
  if (!scopes) co_return registry::refuse(400, "UNSUPPORTED", scopes.error().detail);
  const bool wants_catalog = scopes->empty() || std::ranges::any_of(asked->scopes, [](const std::string& scope) {
                               return scope.contains("registry:catalog:");
                             });

  KR_CO_TRY(auto login, co_await gate.log_in(head, std::move(asked->login), *std::move(scopes), std::move(agent)));
  if (login.refusal) co_return *std::move(login.refusal);
  login.token.lists_catalog = login.token.lists_catalog && wants_catalog;
  const WallTime now = system_clock().wall();
  KR_CO_TRY(const std::string text, gate.tokens().sign(login.token, now));
  // Nodes accept a token for a minute beyond its end, and clients read 0 as "a minute".
  const auto lifetime =
      std::max(std::chrono::round<std::chrono::seconds>(login.token.until - now), std::chrono::seconds(1));
  nlohmann::ordered_json body{
      {"token", text}, {"access_token", text}, {"expires_in", lifetime.count()}, {"issued_at", to_rfc3339(now)}};
  if (asked->wants_refresh_token && login.credential) {
    KR_CO_TRY(body["refresh_token"], gate.tokens().sign(*login.credential, now));
  }
  http::Headers headers{{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}};
  co_return http::Answer{200, std::move(headers), body.dump() + "\n"};
}

void add_token_route(http::Router& router, Gate& gate) {
  const api::Binder serve(router, std::ref(gate));
  serve(api::kCredentials.sso, describe_sso);
  serve(api::kCredentials.token, answer_token);
}

}  // namespace kraken::access
