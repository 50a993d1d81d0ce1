#include "tools/access/sso.h"

#include <nlohmann/json.hpp>
#include <thread>

#include "config/host.h"
#include "config/issuers.h"
#include "http/client.h"
#include "http/url.h"
#include "src/api/registry.h"
#include "src/base/json.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/base/rng.h"
#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/core/json_text.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/registry/auth/jwt.h"
#include "src/registry/auth/subject.h"
#include "tools/caller.h"

namespace kraken::tools {
namespace {

using namespace std::chrono_literals;

struct ExchangedTokens {
  std::string token{}, refresh_token{};
  void fields(this auto& s, auto each) { KR_NULLABLE(token, refresh_token) }
};

class Provider {
 public:
  using Json = nlohmann::json;
  using Form = std::map<std::string, std::string>;

  explicit Provider(Login& login) : login_(login) {}

  /// A GET, or a POST of the form. An OAuth error is a success, with the field "error".
  Result<Json> call(const std::string& address, const Form& form = {}) {
    auto response = call_once(address, form);
    if (!response || login_.client_secret.empty() || text_at(*response, "error") != "invalid_client") return response;
    // A provider may list both ways to send the secret, and have registered this client for one.
    login_.sends_secret_as_basic = !login_.sends_secret_as_basic;
    return call_once(address, form);
  }

 private:
  Result<Json> call_once(const std::string& address, const Form& form) {
    if (!config::is_secure_url(address))
      return fail(Code::kUnsupported, "the provider's endpoint \"{}\" is not an https:// URL", printable(address));
    KR_TRY(const http::Url url, http::parse_url(address));
    http::ClientRequest request{.host = url.host,
                                .port = url.port,
                                .target = url.target,
                                .headers = {{"Accept", "application/json"}},
                                .body = {}};
    if (url.scheme == "https") {
      KR_TRY(request.tls,
             net::TlsClient::make(
                 {.ca_file = login_.ca, .system_roots = true, .cert_file = {}, .key_file = {}, .name = {}}));
    }
    if (!form.empty()) {
      std::string body = "client_id=" + http::query_escape(login_.client_id);
      const std::string secret = http::query_escape(login_.client_secret);
      if (!secret.empty() && login_.sends_secret_as_basic) {
        request.headers.set("Authorization", "Basic " + base64(http::query_escape(login_.client_id) + ":" + secret));
      } else if (!secret.empty()) {
        body += "&client_secret=" + secret;
      }
      for (const auto& [key, value] : form) body += "&" + key + "=" + http::query_escape(value);
      request.method = http::Method::kPost;
      request.headers.set("Content-Type", "application/x-www-form-urlencoded");
      request.body = std::move(body);
    }
    return net::block_on(loop_.executor(), net::with_deadline(30s, send(std::move(request))));
  }

  net::Task<Json> send(http::ClientRequest request) {
    KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
    KR_CO_TRY(const std::string body, co_await response.read_all(1 << 20));
    Json json = json_or_null(body);
    if (!json.is_object() && response.status == 401) json = Json{{"error", "invalid_client"}};
    if (!json.is_object() || response.status >= 500)
      co_return fail(Code::kUnavailable, "the provider returned HTTP {} without a valid response", response.status);
    co_return json;
  }

  Login& login_;
  net::Loop loop_{"sso"};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_, http::outbound()};
};

Result<> check_granted(const Provider::Json& response) {
  if (!response.contains("error")) return {};
  return fail(Code::kDenied, "the provider refused: {}",
              printable(text_at(response, "error") + " " + text_at(response, "error_description")));
}

Result<> take_tokens(Login& login, const Provider::Json& response) {
  KR_CHECK(check_granted(response));
  if (text_at(response, "id_token").empty()) return fail(Code::kDenied, "the provider returned no ID token");
  login.authorization = "Basic " + base64("sso:" + text_at(response, "id_token"));
  if (response.contains("refresh_token")) login.refresh_token = text_at(response, "refresh_token");
  return {};
}

std::chrono::seconds seconds_at(const Provider::Json& response, const char* key, std::chrono::seconds fallback) {
  if (!response.contains(key) || !response[key].is_number_unsigned()) return fallback;
  return std::chrono::seconds(std::clamp<std::uint64_t>(response[key], 1, 3600));
}

/// Docker keeps a password for a whole push, so a token is renewed when a quarter of its life is over.
bool is_fresh(const Login& login, bool until_its_end = false) {
  if (login.client_id.empty()) return true;
  const auto claims = access::unverified_claims(login.basic().second);
  const WallTime end = access::time_at(claims, "exp").value_or(WallTime());
  const WallTime issued = access::time_at(claims, "iat").value_or(end - 1min);
  return system_clock().wall() < (until_its_end ? end : issued + (end - issued) / 4);
}

bool lists(const Provider::Json& discovered, const char* key, const char* value) {
  const auto values = discovered.value(key, Provider::Json());
  return std::find(values.begin(), values.end(), value) != values.end();
}

/// Some providers keep the claims of scopes at their UserInfo endpoint unless they are asked (OIDC Core 5.4 and 5.5).
void ask_for_claims(Provider::Form& request, const Provider::Json& discovered, const Provider::Json& settings) {
  if (discovered.value("claims_parameter_supported", Provider::Json()) != true) return;
  Provider::Json wanted;
  for (const Provider::Json& name : settings.value("claims", Provider::Json()))
    if (name.is_string()) wanted["id_token"][name.get<std::string>()] = nullptr;
  if (!wanted.is_null()) request["claims"] = wanted.dump();
}

void warn_of_missing_groups(const Login& login, const std::string& claim) {
  if (claim.empty() || access::unverified_claims(login.basic().second).contains(claim)) return;
  fmt::print(stderr,
             "kraken: warning: the ID token has no claim \"{}\", so you get no group's permissions; if you are in a "
             "group, have the identity provider put that claim into the ID token\n",
             printable(claim));
}

Result<> redeem_refresh_token(Login& login) {
  // A refresh token may be good only once, and another process may just have used it.
  KR_TRY(const UniqueFd lock, lock_login());
  const auto saved = saved_login(login.host, login.port);
  if (!saved) return fail(Code::kDenied, "you have logged out");
  login = *saved;
  if (is_fresh(login)) return {};
  if (login.refresh_token.empty()) return fail(Code::kDenied, "the provider gave no refresh token");
  KR_TRY(const auto response, Provider(login).call(login.token_endpoint, {{"grant_type", "refresh_token"},
                                                                          {"refresh_token", login.refresh_token}}));
  KR_CHECK(take_tokens(login, response));
  KR_CHECK(save_login(login, false));  // first, because the old refresh token may be used up
  // If no node responds, the ID token itself is still good.
  if (login.port != 0 && exchange(login)) KR_CHECK(save_login(login, false));
  return {};
}

}  // namespace

Result<std::string> get_as(const Login& login, std::string target, const char* unsupported) {
  http::ClientRequest request{
      .host = login.host, .port = login.port, .target = std::move(target), .headers = {}, .body = {}};
  if (!login.authorization.empty()) request.headers.set("Authorization", login.authorization);
  KR_TRY(request.tls, tls_for(login));
  KR_TRY(const Reply reply, Caller().call(std::move(request)));
  if (reply.status == 404) return fail(Code::kUnsupported, "{} on {}", unsupported, login.host);
  if (reply.status != 200) return std::unexpected(error_of(reply, login.host));
  return reply.body;
}

Result<std::string> exchange(Login& login) {
  KR_TRY(const std::string body, get_as(login, fmt::format("{}?offline_token=true", api::kCredentials.token.path),
                                        "authentication is disabled"));
  const auto granted = parse_message<ExchangedTokens>(body).value_or(ExchangedTokens());
  if (!granted.refresh_token.empty())
    login.authorization = "Basic " + base64(login.basic().first + ":" + granted.refresh_token);
  const auto claims = access::unverified_claims(granted.token);
  login.cluster = text_at(claims, "aud");
  return access::Subject::parse(text_at(claims, "sub")).name;
}

Result<> sign_on(Login& login, const std::string& settings) {
  const auto said = json_or_null(settings);
  const std::string issuer = text_at(said, "issuer");
  login.client_id = text_at(said, "client_id");
  login.client_secret = text_at(said, "client_secret");
  Provider provider(login);
  KR_TRY(const auto endpoints,
         provider.call(issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration"));
  login.token_endpoint = text_at(endpoints, "token_endpoint");
  constexpr const char* kMethods = "token_endpoint_auth_methods_supported";
  login.sends_secret_as_basic = endpoints.contains(kMethods) && !lists(endpoints, kMethods, "client_secret_post");
  const std::string start = text_at(endpoints, "device_authorization_endpoint");
  if (start.empty()) return fail(Code::kUnsupported, "{} does not offer the device authorization grant", issuer);
  std::string scopes = text_at(said, "scopes");
  constexpr std::string_view kOffline = " offline_access";  // Google refuses it, and gives a refresh token anyway
  if (scopes.ends_with(kOffline) && endpoints.contains("scopes_supported") &&
      !lists(endpoints, "scopes_supported", "offline_access"))
    scopes.resize(scopes.size() - kOffline.size());
  Provider::Form request{{"scope", scopes}}, poll{{"grant_type", "urn:ietf:params:oauth:grant-type:device_code"}};
  if (lists(endpoints, "code_challenge_methods_supported", "S256")) {  // PKCE, RFC 7636
    std::string random(32, '\0');
    random_bytes(std::as_writable_bytes(std::span(random)));
    const std::string& verifier = poll["code_verifier"] = base64url(random);
    request.insert({{"code_challenge", base64url(Digest::of(verifier).raw())}, {"code_challenge_method", "S256"}});
  }
  ask_for_claims(request, endpoints, said);
  KR_TRY(const auto device, provider.call(start, request));
  KR_CHECK(check_granted(device));
  std::string page;
  for (const char* key : {"verification_url", "verification_uri", "verification_uri_complete"})
    if (device.contains(key)) page = text_at(device, key);
  fmt::print(stderr, "Open {} and confirm the code {}\n", printable(page), printable(text_at(device, "user_code")));

  poll["device_code"] = text_at(device, "device_code");
  const MonotonicTime end = system_clock().monotonic() + seconds_at(device, "expires_in", 10min);
  for (auto interval = seconds_at(device, "interval", 5s); system_clock().monotonic() < end;) {
    std::this_thread::sleep_for(interval);
    const auto response = provider.call(login.token_endpoint, poll);
    if (!response && !response.error().retryable()) return std::unexpected(response.error());
    const std::string error = response ? text_at(*response, "error") : "slow_down";
    if (error == "slow_down") interval += 5s;
    if (error == "slow_down" || error == "authorization_pending") continue;
    KR_CHECK(take_tokens(login, *response));
    warn_of_missing_groups(login, text_at(said, "groups_claim"));
    return {};
  }
  return fail(Code::kDenied, "the code has expired; run `kraken login --sso` again");
}

Result<> refresh(Login& login) {
  if (is_fresh(login)) return {};
  const auto renewed = redeem_refresh_token(login);
  if (renewed || is_fresh(login, true)) return {};
  return fail(renewed.error().code, "your login has expired ({}); run `kraken login --sso --host {}`",
              renewed.error().detail, login.port == 0 ? login.host : config::host_with_port(login.host, login.port));
}

}  // namespace kraken::tools
