#include "storage/backend/registry/registry.h"

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>
#include <ranges>

#include "src/core/base64.h"
#include "src/core/manifest.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"
#include "storage/backend/text_download.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLoginsMax = 1000;
constexpr std::size_t kTokenBytesMax = 64 << 10;
constexpr std::size_t kListBytesMax = 8 << 20;
constexpr int kListPagesMax = 100;
constexpr Duration kDialTimeout = 2s;
constexpr Duration kTokenLasts = 60s;   // where its server does not say
constexpr Duration kTokenMargin = 10s;  // it is not used so shortly before its end

constexpr std::string_view kManifests = "/manifests/";

/// All in one line: a registry that reads only the first line would convert, or refuse.
http::Headers accepting_manifests() {
  return {{"Accept", fmt::format("{}, {}, {}, {}", media_type::kOciManifest, media_type::kOciIndex,
                                 media_type::kDockerManifest, media_type::kDockerList)}};
}

/// "library/app" of "library/app/blobs/sha256:..".
std::string repository_of(std::string_view key) {
  key = key.substr(0, key.find('?'));
  return std::string(key.substr(0, key.rfind('/', key.rfind('/') - 1)));
}

/// The key of a list's next page; empty after the last. Only the query of the Link header is used.
std::string next_page(const std::string& key, const http::ClientResponse& response) {
  std::string_view link = response.headers.first("Link");
  link = link.substr(0, link.find('>'));
  return link.contains('?') ? key.substr(0, key.find('?')) + std::string(link.substr(link.find('?'))) : "";
}

/// The other repositories that a request reads, as scopes: a blob is mounted from one.
std::vector<std::string> others_read(std::string_view scopes, const std::string& repository) {
  std::vector<std::string> others;
  for (const auto part : std::views::split(scopes, ' ')) {
    const std::string_view scope(part);
    const bool is_other = !scope.starts_with("repository:" + repository + ":");
    if (is_other && scope.starts_with("repository:") && scope.ends_with(":pull")) others.emplace_back(scope);
  }
  return others;
}

std::unexpected<Error> only_read() { return fail(Code::kUnsupported, "an upstream registry is read-only"); }

}  // namespace

http::ClientRequest Registry::request(http::Method method, const http::Url& url, http::Headers headers) const {
  http::ClientRequest request;
  request.method = method;
  request.host = url.host;
  request.port = url.port;
  request.target = url.target;
  if (url.scheme == "https") request.tls = options_.tls;
  request.headers = std::move(headers);
  request.dial_timeout = kDialTimeout;
  request.timeout = options_.timeout;
  return request;
}

net::Task<http::ClientResponse> Registry::get(http::Method method, std::string key, http::Headers headers) {
  const std::string repository = repository_of(key);
  http::Url url = options_.address;
  url.target = "/v2/" + key;
  std::string authorization;
  {
    const std::scoped_lock lock(mutex_);
    const auto login = logins_.find(repository);
    if (login != logins_.end() && login->second.until > system_clock().monotonic())
      authorization = login->second.authorization;
  }
  for (bool is_first = true;; is_first = false) {
    http::Headers with_login = headers;
    if (!authorization.empty()) with_login.set("Authorization", authorization);
    const http::ClientRequest asking = request(method, url, std::move(with_login));
    KR_CO_TRY(auto response, co_await client_.send(asking));
    if (is_redirect(response)) {
      // To where the bytes are, often a signed address of a cloud's storage, which refuses a request with a login.
      KR_CO_TRY(response, co_await follow(client_, asking, std::move(response), options_.elsewhere));
      co_return co_await accepted(std::move(response), url.host);
    }
    // A token may have ended while it was in use: one more is asked for, and no third.
    if (response.status != 401 || !is_first) co_return co_await accepted(std::move(response), url.host);
    KR_CO_TRY(Login login, co_await log_in(response, repository));
    authorization = login.authorization;
    const std::scoped_lock lock(mutex_);
    if (logins_.size() >= kLoginsMax) logins_.clear();
    logins_.insert_or_assign(repository, std::move(login));
  }
}

net::Task<Registry::Login> Registry::log_in(const http::ClientResponse& refused, std::string repository) {
  const auto challenges = parse_challenges(refused.headers.get("WWW-Authenticate").value_or(""));
  const auto bearer = std::ranges::find(challenges, "bearer", &Challenge::scheme);
  if (bearer != challenges.end()) co_return co_await ask_token(*bearer, std::move(repository));
  if (options_.username.empty())
    co_return fail(Code::kDenied, "{} requires a username and password", options_.address.host);
  co_return Login{.authorization = "Basic " + base64(options_.username + ":" + options_.password),
                  .until = MonotonicTime::max()};
}

net::Task<Registry::Login> Registry::ask_token(Challenge challenge, std::string repository) {
  const std::string& host = options_.address.host;
  auto realm = http::parse_url(challenge.value("realm"));
  if (!realm) co_return fail(Code::kProtocol, "{} sent an authentication challenge without a valid realm", host);
  if (options_.address.scheme == "https" && realm->scheme != "https")
    co_return fail(Code::kDenied, "{} uses a token server without TLS, which is not allowed", host);
  http::Headers headers;
  if (!options_.username.empty()) {
    if (!is_same_site(host, realm->host))
      co_return fail(Code::kDenied,
                     "refusing to send the password for {} to token server {}, which is in a different domain", host,
                     realm->host);
    headers.set("Authorization", "Basic " + base64(options_.username + ":" + options_.password));
  }
  realm->target += realm->target.find('?') == std::string::npos ? '?' : '&';
  if (const std::string service = challenge.value("service"); !service.empty())
    realm->target += "service=" + http::query_escape(service) + "&";
  realm->target += "scope=" + http::query_escape("repository:" + repository + ":" + options_.actions);
  for (const std::string& other : others_read(challenge.value("scope"), repository))
    realm->target += "&scope=" + http::query_escape(other);
  auto asking = request(http::Method::kGet, *realm, std::move(headers));
  const bool is_registry = realm->host == host && realm->port == options_.address.port;
  if (realm->scheme == "https" && !is_registry) asking.tls = options_.elsewhere.tls;
  KR_CO_TRY(asking.address, co_await address_outside(host, realm->host, kDialTimeout, options_.elsewhere.allowed));
  KR_CO_TRY(auto answered, co_await client_.send(std::move(asking)));
  KR_CO_TRY(auto answer, co_await accepted(std::move(answered), realm->host));
  KR_CO_TRY(const std::string body, co_await answer.read_all(kTokenBytesMax));
  const auto json = nlohmann::json::parse(body, nullptr, false);
  for (const char* name : {"token", "access_token"}) {
    if (!json.is_object() || !json.contains(name) || !json[name].is_string()) continue;
    const auto lasts =
        json.contains("expires_in") && json["expires_in"].is_number_unsigned()
            ? std::chrono::seconds(std::min<std::uint64_t>(json["expires_in"].get<std::uint64_t>(), 86400))
            : kTokenLasts;
    const auto until = system_clock().monotonic() + std::max<Duration>(lasts - kTokenMargin, Duration::zero());
    co_return Login{.authorization = "Bearer " + json[name].get<std::string>(), .until = until};
  }
  co_return fail(Code::kProtocol, "{} returned no token", realm->host);
}

net::Task<Digest> Registry::tag(std::string key) {
  auto asked = co_await get(http::Method::kHead, key, accepting_manifests());
  if (!asked) co_return std::unexpected(std::move(asked).error());
  if (auto digest = Digest::parse(asked->headers.first("Docker-Content-Digest")); digest) co_return digest;
  KR_CO_TRY(auto whole, co_await get(http::Method::kGet, key, accepting_manifests()));
  KR_CO_TRY(const std::string body, co_await whole.read_all(kManifestBytesMax));
  if (!Manifest::parse(body, whole.headers.first("Content-Type")))
    co_return fail(Code::kProtocol, "{} returned an invalid manifest", options_.address.host);
  co_return Digest::of(body);
}

net::Task<Object> Registry::stat(std::string key) {
  const http::Headers accepted = key.find(kManifests) == std::string::npos ? http::Headers{} : accepting_manifests();
  KR_CO_TRY(const auto response, co_await get(http::Method::kHead, std::move(key), accepted));
  co_return Object{.bytes = response.content_length.value_or(0), .digest = std::nullopt};
}

net::Task<std::unique_ptr<Download>> Registry::open(std::string key, std::uint64_t offset) {
  if (const auto at = key.rfind(kManifests); at != std::string::npos) {
    KR_CO_TRY(const Digest digest, co_await tag(std::move(key)));
    co_return std::make_unique<TextDownload>(digest.str());
  }
  http::Headers range;
  if (offset > 0) range.set("Range", fmt::format("bytes={}-", offset));
  auto response = co_await get(http::Method::kGet, key, range);
  if (!response && response.error().code == Code::kNotFound) {
    // A manifest: registries have those elsewhere.
    const auto at = key.rfind("/blobs/");
    key.replace(at, std::strlen("/blobs/"), kManifests);
    range = accepting_manifests();
    response = co_await get(http::Method::kGet, key, range);
  }
  if (!response) co_return std::unexpected(std::move(response).error());
  const std::uint64_t skipped = response->status == 206 ? 0 : offset;
  co_return co_await body_of(*std::move(response), skipped);
}

net::Task<std::vector<std::string>> Registry::names(std::string prefix, std::string after, std::size_t limit) {
  auto listing =
      prefix.ends_with("/tags/") ? tags(prefix, after, limit) : referrers(prefix.substr(0, prefix.size() - 1));
  KR_CO_TRY(auto names, co_await std::move(listing));
  std::erase_if(names, [&](const std::string& name) { return name <= after; });
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  if (names.size() > limit) names.resize(limit);
  co_return names;
}

net::Task<std::vector<std::string>> Registry::tags(std::string prefix, std::string after, std::size_t limit) {
  std::string key = fmt::format("{}list?n={}", prefix, limit);
  if (!after.empty()) key += "&last=" + http::query_escape(after);
  std::vector<std::string> names;
  for (int page = 0; page < kListPagesMax && !key.empty() && names.size() < limit; ++page) {
    KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, {}));
    KR_CO_TRY(const std::string body, co_await response.read_all(kListBytesMax));
    const auto json = nlohmann::json::parse(body, nullptr, false);
    if (!json.is_object() || !json.contains("tags"))
      co_return fail(Code::kProtocol, "{} returned an invalid tag list", options_.address.host);
    for (const auto& tag : json["tags"])
      if (tag.is_string() && tag.get_ref<const std::string&>() > after) names.push_back(tag.get<std::string>());
    key = next_page(key, response);
  }
  co_return names;
}

net::Task<std::vector<std::string>> Registry::referrers(std::string key) {
  std::vector<std::string> names;
  for (int page = 0; page < kListPagesMax && !key.empty(); ++page) {
    KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, {}));
    KR_CO_TRY(const std::string body, co_await response.read_all(kManifestBytesMax));
    KR_CO_TRY(const auto index, Manifest::parse(body, media_type::kOciIndex));
    for (const Descriptor& referrer : index.references)
      if (!referrer.sha512) names.push_back(referrer.digest.hex());
    key = next_page(key, response);
  }
  co_return names;
}

net::Task<std::vector<std::string>> Registry::list(std::string, std::size_t) { co_return only_read(); }
net::Task<void> Registry::write(std::string, File) { co_return only_read(); }
net::Task<void> Registry::put(std::string, std::string) { co_return only_read(); }
net::Task<void> Registry::remove(std::string) { co_return only_read(); }

}  // namespace kraken::backend
