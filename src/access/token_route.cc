#include "src/access/token_route.h"

#include <ctime>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/registry/answers.h"

namespace kraken::access {
namespace {

using http::Exchange;

constexpr std::size_t kFormBytesMax = 16 * 1024;

/// "2026-12-23T01:34:36Z".
std::string text_of(WallTime time) {
  const std::time_t seconds = std::chrono::system_clock::to_time_t(time);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%SZ", &parts)};
}

struct Asked {
  std::string login;  // "user:password" of a form
  std::vector<std::string> scopes;
};

/// GET has it in the query, POST in a form (docker's "OAuth2" tokens). kUnsupported: another way than a password.
Result<Asked> asked_in(std::string_view form, bool is_form) {
  Asked asked;
  std::string grant;
  std::string user;
  std::string password;
  for (const auto& [key, value] : http::parse_query(form)) {
    if (key == "scope") asked.scopes.push_back(value);
    if (key == "grant_type") grant = value;
    if (key == "username") user = value;
    if (key == "password") password = value;
  }
  if (!is_form) return asked;
  if (grant != "password") return fail(Code::kUnsupported, "unsupported grant type; use grant_type=password");
  asked.login = user + ":" + password;
  return asked;
}

net::Task<> answer_token(Exchange& exchange, Gate& gate) {
  const bool is_form = exchange.request().method == http::Method::kPost;
  std::string form = exchange.request().query_string;
  if (is_form) {
    KR_CO_TRY(form, co_await exchange.read_all(kFormBytesMax));
  }
  auto asked = asked_in(form, is_form);
  if (!asked) co_return co_await registry::send(exchange, registry::refuse(400, "UNSUPPORTED", asked.error().detail));
  auto scopes = parse_scopes(asked->scopes);
  if (!scopes) co_return co_await registry::send(exchange, registry::refuse(400, "UNSUPPORTED", scopes.error().detail));
  auto login = co_await gate.log_in(exchange.request(), std::move(asked->login), *std::move(scopes));
  if (!login) co_return co_await registry::send(exchange, registry::answer_of(login.error(), {}));
  if (login->refusal) co_return co_await registry::send(exchange, *std::move(login->refusal));
  const WallTime now = system_clock().wall();
  KR_CO_TRY(const std::string text, gate.tokens().sign(login->token, now));
  const nlohmann::ordered_json body{{"token", text},
                                    {"access_token", text},
                                    {"expires_in", std::chrono::seconds(kTokenLasts).count()},
                                    {"issued_at", text_of(now)}};
  http::Headers headers{{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}};
  co_return co_await exchange.reply(200, std::move(headers), body.dump() + "\n");
}

}  // namespace

void add_token_route(http::Router& router, std::shared_ptr<Gate> gate) {
  for (const auto method : {http::Method::kGet, http::Method::kPost})
    router.add(method, "/token", http::Need::nothing(),
               [gate](Exchange& exchange) { return answer_token(exchange, *gate); });
}

}  // namespace kraken::access
