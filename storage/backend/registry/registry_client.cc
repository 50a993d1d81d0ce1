#include "storage/backend/registry/registry_client.h"

#include <algorithm>
#include <set>

#include "config/host.h"
#include "src/base/json_fields.h"
#include "src/base/text.h"
#include "src/core/manifest.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLoginBytes = 1024;  // an estimate, without its challenge and header
constexpr std::size_t kTokenBytesMax = 64 << 10;
constexpr Duration kDefaultLifetime = 60s;
constexpr const char* kForm = "application/x-www-form-urlencoded";

/// The scope of `repository`, with our actions and the challenge's, followed by the challenge's read-only scopes.
std::vector<std::string> scopes_for(const Challenge& challenge, const std::string& repository, std::string actions) {
  const std::string own = "repository:" + repository + ":";
  const std::string named = challenge.value("scope");
  std::vector<std::string> scopes;
  for (const std::string_view scope : split(named, ' ')) {
    if (scope.starts_with(own)) {
      for (const std::string_view action : split(scope.substr(own.size()), ','))
        if (!actions.contains(action)) actions += fmt::format(",{}", action);
    } else if ((scope.starts_with("repository:") && scope.ends_with(":pull")) || scope == "registry:catalog:*") {
      scopes.emplace_back(scope);
    }
  }
  if (!repository.empty()) scopes.insert(scopes.begin(), own + actions);
  return scopes;
}

/// "blobs" of "/v2/library/app/blobs/sha256:..".
std::string_view folder_of(const http::ClientRequest& request) {
  std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
  path = path.substr(0, path.rfind('/'));
  return path.substr(path.rfind('/') + 1);
}

/// Registries limit these separately. Docker Hub counts only the GET of a manifest.
std::string rate_key_of(const http::ClientRequest& request) {
  if (request.method != http::Method::kGet && request.method != http::Method::kHead) return "writes";
  if (folder_of(request) == "manifests") return fmt::format("manifests {}", http::name_of(request.method));
  return fmt::format("{} {}", request.host, folder_of(request));
}

Pauses::Keys login_key_of(const RegistryCredentials::Value& credentials) {
  return {.login = "login " + Pauses::mark_of(credentials.basic() + credentials.identity_token)};
}

bool is_streamed(const http::ClientRequest& request) { return std::holds_alternative<http::BodySource>(request.body); }

std::optional<Challenge> bearer_challenge(const http::ClientResponse& response) {
  for (Challenge& one : parse_challenges(response.headers.get("WWW-Authenticate").value_or("")))
    if (one.scheme == "bearer") return std::move(one);
  return std::nullopt;
}

struct IssuedToken {
  std::string token{}, access_token{};
  Lenient<std::optional<std::uint64_t>> expires_in{};
  void fields(this auto& s, auto each) { KR_NULLABLE(token, access_token, expires_in) }
};

}  // namespace

http::Headers accepting_manifests() {
  return {{"Accept", fmt::format("{}, {}, {}, {}", media_type::kOciManifest, media_type::kOciIndex,
                                 media_type::kDockerManifest, media_type::kDockerList)}};
}

bool refuses_head(int status) {
  constexpr int kSameForGet[] = {401, 407, 408, 429};
  return status == 501 || (status / 100 == 4 && !std::ranges::contains(kSameForGet, status));
}

void replace_head(http::ClientRequest& request) {
  request.method = http::Method::kGet;
  if (folder_of(request) == "blobs") request.headers.set("Range", range_header(0, 1));
}

http::ClientRequest RegistryClient::request_for(http::Method method, std::string_view path) const {
  http::ClientRequest request;
  address(request);
  request.method = method;
  request.target = fmt::format("{}/v2/{}", options_.api_path, path);
  request.timeout = options_.timeout;
  return request;
}

void RegistryClient::address(http::ClientRequest& request) const {
  request.host = options_.address.host;
  request.port = options_.address.port;
  request.tls = options_.address.scheme == "https" ? options_.tls : nullptr;
  request.dial_timeout = options_.dial_timeout;
}

net::Task<http::ClientResponse> RegistryClient::exchange(http::ClientRequest& request) {
  const bool is_read = request.method == http::Method::kGet || request.method == http::Method::kHead;
  return options_.pauses.run<http::ClientResponse>({.rate = rate_key_of(request)}, is_read,
                                                   [this, &request] { return exchange_once(request); });
}

net::Task<http::ClientResponse> RegistryClient::exchange_once(http::ClientRequest& request) {
  KR_CO_TRY(auto response, co_await send_with_retries(client_, request));
  const bool is_read = request.method == http::Method::kGet || request.method == http::Method::kHead;
  // A form contains credentials, which must not follow a redirect.
  const bool is_form = request.headers.first("Content-Type") == kForm;
  if (is_read || (response.status >= 307 && !is_streamed(request) && !is_form)) {
    KR_CO_TRY(response, co_await follow_redirects(request, std::move(response)));
  }
  if (response.status == 429) co_return co_await accepted(std::move(response), request.host);
  co_return std::move(response);
}

net::Task<http::ClientResponse> RegistryClient::send_as(http::ClientRequest request, std::string authorization) {
  address(request);
  if (!authorization.empty()) request.headers.set("Authorization", std::move(authorization));
  KR_CO_TRY(auto response, co_await send_with_retries(client_, request));
  co_return co_await follow_redirects(request, std::move(response));
}

net::Task<http::ClientResponse> RegistryClient::follow_redirects(http::ClientRequest& request,
                                                                 http::ClientResponse response) {
  const bool is_download = request.method == http::Method::kGet && folder_of(request) == "blobs";
  KR_CO_TRY(auto last, co_await follow(client_, request, std::move(response), options_.elsewhere));
  if (is_download && last.status == 403 && !is_own(request.host, request.port))
    co_return fail(Code::kDenied, "{} redirected to {}, which returned HTTP 403; check that no proxy blocks that host",
                   options_.address.host, request.host);
  co_return std::move(last);
}

net::Task<http::ClientResponse> RegistryClient::greet() {
  const Pauses::Keys keys{.rate = "ping"};
  KR_CO_CHECK(co_await options_.pauses.admit(keys, {}));
  KR_CO_TRY(auto response, co_await client_.send(request_for(http::Method::kGet, "")));
  Error limited = as_refusal({Code::kOverloaded, options_.address.host + " returned HTTP 429"}, response);
  options_.pauses.record(keys, response.status == 429 ? &limited : nullptr);
  KR_CO_CHECK(co_await discard_body(response));
  co_return std::move(response);
}

net::Task<http::ClientResponse> RegistryClient::send(http::ClientRequest request, std::string repository) {
  address(request);
  if (!request.target.starts_with('/')) {
    KR_CO_TRY(http::Url url, http::parse_url(request.target));
    if (is_own(url.host, url.port)) url.scheme = options_.address.scheme;  // it may be behind a TLS terminator
    KR_CO_CHECK(co_await retarget(client_, options_.address.host, request, std::move(url), options_.elsewhere));
  }
  // A token for deletes is separate, because some registries refuse to issue it.
  const std::string use = (request.method == http::Method::kDelete ? "delete " : "use ") + repository;
  std::shared_ptr<Login> login = is_own(request.host, request.port) ? last_login(use) : nullptr;
  // The registry, and a server that it redirects to, may each challenge once.
  for (std::set<bool> answered;;) {
    Authorization used;
    if (login != nullptr) {
      auto current = co_await login->get();
      if (!current) {
        if (current.error().refused != Refused::kPaused)
          last_.remove(use);  // the next request may get another challenge, or none
        co_return std::unexpected(std::move(current).error());
      }
      used = *std::move(current);
      request.headers.set("Authorization", used.header);
    }
    KR_CO_TRY(auto response, co_await exchange(request));
    const bool is_registry = is_own(request.host, request.port);
    // Older registries answer a route that they lack in this way.
    if (response.status == 401 && folder_of(request) == "referrers" && !response.headers.has("WWW-Authenticate"))
      co_return std::move(response);
    // ECR returns 403 for an expired password.
    const bool is_rejected = response.status == 401 || (response.status == 403 && used.header.starts_with("Basic "));
    if (is_rejected && login != nullptr && request.headers.has("Authorization")) {
      login->drop(used);
      if (used.header.starts_with("Basic ")) credentials_.reject(used.credentials);
      if (response.status == 403 && is_registry && !is_streamed(request) && answered.insert(true).second) {
        const auto renewed = co_await login->get();
        if (renewed && renewed->header != used.header) continue;
      }
    }
    if (is_registry && used.header.starts_with("Basic ") && options_.pauses_logins) {
      if (response.status != 401) options_.pauses.record(login_key_of(used.credentials), nullptr);
      if (response.status == 401 && answered.contains(true)) KR_CO_CHECK(co_await check_password(used));
    }
    if (response.status != 401 || !answered.insert(is_registry).second) co_return std::move(response);
    login = login_for(response, request, repository, is_registry ? use : "");
    if (is_streamed(request)) co_return std::move(response);
    KR_CO_CHECK(co_await discard_body(response));
  }
}

net::Task<void> RegistryClient::check_password(Authorization used) {
  http::ClientRequest request = request_for(http::Method::kGet, "");
  request.headers.set("Authorization", used.header);
  KR_CO_TRY(const auto response, co_await client_.send(std::move(request)));
  // A registry that wants tokens takes no password here, however good it is.
  if (response.status != 401 || bearer_challenge(response)) co_return Result<>();
  Error error{Code::kDenied, options_.address.host + " returned HTTP 401 for the username and password",
              Refused::kLogin};
  options_.pauses.record(login_key_of(used.credentials), &error);
  co_return std::unexpected(std::move(error));
}

std::shared_ptr<RegistryClient::Login> RegistryClient::last_login(const std::string& use) {
  const auto key = last_.find(use, WallTime());
  return key ? logins_.find(*key, WallTime()).value_or(nullptr) : nullptr;
}

std::shared_ptr<RegistryClient::Login> RegistryClient::login_for(const http::ClientResponse& refusal,
                                                                 const http::ClientRequest& request,
                                                                 const std::string& repository,
                                                                 const std::string& use) {
  const Challenge challenge = bearer_challenge(refusal).value_or(Challenge());
  const bool is_redirected = use.empty();
  // The other server may have its own name for the repository.
  const bool is_named = !repository.empty() && (!is_redirected || challenge.value("scope").empty());
  const auto scopes = scopes_for(challenge, is_named ? options_.prefix + repository : "", options_.actions);
  const std::string key = fmt::format("{}:{} {} {} {}", request.host, request.port, challenge.value("realm"),
                                      challenge.value("service"), fmt::join(scopes, " "));

  const std::scoped_lock lock(mutex_);
  auto login = logins_.find(key, WallTime()).value_or(nullptr);
  if (login == nullptr) {
    login = std::make_shared<Login>([=, this] { return counted(key, log_in(challenge, scopes, is_redirected)); },
                                    system_clock());
    keep_login(key, login, 0);
  }
  if (!is_redirected) last_.add(use, key, WallTime::max(), WallTime());
  return login;
}

void RegistryClient::keep_login(const std::string& key, std::shared_ptr<Login> login, std::size_t header_bytes) {
  // The login holds the key, and the challenge from which the key was made.
  logins_.add(key, std::move(login), kLoginBytes + 2 * key.size() + header_bytes, WallTime::max(), WallTime());
}

net::Task<Lasting<RegistryClient::Authorization>> RegistryClient::counted(std::string key,
                                                                          net::Task<Lasting<Authorization>> attempt) {
  auto made = co_await std::move(attempt);
  if (made) {
    const std::scoped_lock lock(mutex_);
    if (auto login = logins_.find(key, WallTime())) keep_login(key, *std::move(login), made->login.header.size());
  }
  co_return made;
}

net::Task<Lasting<RegistryClient::Authorization>> RegistryClient::log_in(Challenge challenge,
                                                                         std::vector<std::string> scopes,
                                                                         bool is_redirected) {
  const std::string& host = options_.address.host;
  RegistryCredentials::Value credentials;
  if (!is_redirected) {
    KR_CO_TRY(credentials, co_await credentials_.get());
  }
  if (auto admitted = co_await options_.pauses.admit(login_key_of(credentials)); !admitted) {
    credentials_.reject(credentials);
    co_return std::unexpected(std::move(admitted).error());
  }
  if (challenge.scheme != "bearer") {
    if (is_redirected) co_return fail(Code::kDenied, "{} redirected to a server that returned HTTP 401", host);
    if (credentials.username.empty())
      co_return std::unexpected(Error{Code::kDenied, host + " requires a username and password", Refused::kObject});
    co_return Lasting<Authorization>{{credentials.basic(), credentials, ++serial_}, kDefaultLifetime};
  }

  const auto realm = http::parse_url(challenge.value("realm"));
  if (!realm) co_return fail(Code::kProtocol, "{} sent an authentication challenge without a valid realm", host);
  if (realm->scheme != "https" && (options_.address.scheme == "https" ||
                                   (!credentials.empty() && !options_.plaintext && !config::is_loopback(realm->host))))
    co_return fail(Code::kDenied, "{} uses a token server without TLS, which is not allowed", host);
  if (!credentials.empty() && !is_same_site(host, realm->host) && !options_.realms.has(realm->host, realm->host))
    co_return fail(Code::kDenied,
                   "refusing to send the password for {} to token server {}, which is in a different domain; add it to "
                   "`realms` in the registry's entry to permit this",
                   host, realm->host);
  auto token = co_await fetch_token(*realm, challenge.value("service"), scopes, credentials);
  if (!token && token.error().code == Code::kDenied) {
    credentials_.reject(credentials);
    if (options_.pauses_logins && !credentials.empty() && token.error().is_refusal()) {
      auto bare = token;
      if (!scopes.empty()) bare = co_await fetch_token(*realm, challenge.value("service"), {}, credentials);
      if (!bare && bare.error().code == Code::kDenied) token.error().refused = Refused::kLogin;
    }
  }
  options_.pauses.record(login_key_of(credentials), token ? nullptr : &token.error());
  if (!token) co_return std::unexpected(std::move(token).error());
  co_return Lasting<Authorization>{{"Bearer " + token->login, credentials, ++serial_}, token->lasts};
}

net::Task<Lasting<std::string>> RegistryClient::fetch_token(http::Url realm, std::string service,
                                                            std::vector<std::string> scopes,
                                                            RegistryCredentials::Value credentials) {
  http::ClientRequest request;
  address(request);
  request.timeout = options_.timeout;
  KR_CO_CHECK(co_await retarget(client_, options_.address.host, request, realm, options_.elsewhere));
  std::vector<std::string> fields;
  const auto add = [&fields](std::string_view name, const std::string& value) {
    if (!value.empty()) fields.push_back(fmt::format("{}={}", name, http::query_escape(value)));
  };
  add("service", service);
  if (credentials.identity_token.empty()) {
    for (const std::string& scope : scopes) add("scope", scope);
    request.target += fmt::format("{}{}", request.target.contains('?') ? '&' : '?', fmt::join(fields, "&"));
    if (!credentials.empty()) request.headers.set("Authorization", credentials.basic());
  } else {
    add("scope", fmt::to_string(fmt::join(scopes, " ")));
    add("client_id", "kraken");
    add("grant_type", "refresh_token");
    add("refresh_token", credentials.identity_token);
    request.method = http::Method::kPost;
    request.headers.set("Content-Type", kForm);
    request.body = fmt::to_string(fmt::join(fields, "&"));
  }

  KR_CO_TRY(auto answered, co_await exchange(request));
  KR_CO_TRY(auto response, co_await accepted(std::move(answered), realm.host));
  KR_CO_TRY(const std::string body, co_await response.read_all(kTokenBytesMax));
  const auto issued = parse_message<IssuedToken>(body).value_or(IssuedToken());
  Lasting<std::string> token{issued.token.empty() ? issued.access_token : issued.token, kDefaultLifetime};
  if (token.login.empty()) co_return fail(Code::kProtocol, "{} returned no token", realm.host);
  if (const auto seconds = issued.expires_in.value)
    token.lasts = std::chrono::seconds(std::min<std::uint64_t>(*seconds, 24h / 1s));
  co_return token;
}

}  // namespace kraken::backend
