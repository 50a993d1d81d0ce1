#include "src/node/access/issuers.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "config/issuers.h"
#include "http/url.h"
#include "src/base/file.h"
#include "src/base/json.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/base/secret.h"
#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/core/json_text.h"
#include "src/net/deadline.h"
#include "src/node/access/claims.h"
#include "src/registry/auth/subject.h"

namespace kraken::access {
namespace {

using nlohmann::json;
using std::chrono::seconds;

constexpr std::size_t kIdTokenBytesMax = 12 * 1024;  // fits a header limit of 16 KB
constexpr std::size_t kSetBytesMax = 1 << 20;
constexpr seconds kIssuerSkew{60};   // of the issuer's clock
constexpr seconds kVerifyEvery{60};  // an x5c certificate may expire before its token
constexpr Duration kFetchEvery = std::chrono::hours(1);
constexpr Duration kFetchAtMost = std::chrono::minutes(1);
constexpr Duration kFetchMax = seconds(5);
/// Members of a header that bring a key along, or rules that we do not know.
constexpr std::array<const char*, 4> kRefused{"jwk", "jku", "x5u", "crit"};

std::unexpected<Error> denied(std::string why) { return std::unexpected(Error{Code::kDenied, std::move(why)}); }

struct Parts {
  json header;
  json claims;
  std::string_view text;  // that was signed
  std::string signature;
};

std::optional<Parts> parts_of(std::string_view token) {
  const auto first = token.find('.');
  const auto last = token.rfind('.');
  if (token.size() > kIdTokenBytesMax || first == last) return std::nullopt;
  const auto header = from_base64url(token.substr(0, first));
  const auto claims = from_base64url(token.substr(first + 1, last - first - 1));
  auto signature = from_base64url(token.substr(last + 1));
  if (!header || !claims || !signature) return std::nullopt;
  Parts parts{.header = json_or_null(*header),
              .claims = json_or_null(*claims),
              .text = token.substr(0, last),
              .signature = *std::move(signature)};
  if (!parts.header.is_object() || !parts.claims.is_object()) return std::nullopt;
  return parts;
}

struct OpenIdConfiguration {
  std::string issuer{}, jwks_uri{};
  void fields(this auto& s, auto each) { KR_NULLABLE(issuer, jwks_uri) }
};

bool is_for(const json& claims, const std::string& audience) {
  const auto found = claims.find("aud");
  if (found == claims.end()) return false;
  return found->is_array() ? std::ranges::find(*found, json(audience)) != found->end() : *found == json(audience);
}

/// Equal on all nodes that admit the same subjects, wherever each gets the keys.
std::string fingerprint_of(const config::Issuer& issuer) {
  const json settings =
      json::array({issuer.issuer, issuer.audience, issuer.user, issuer.groups, issuer.claims, issuer.group_map});
  return Digest::of(settings.dump(-1, ' ', true, json::error_handler_t::replace)).hex().substr(0, 16);
}

const std::string& key_source(const config::Issuer& issuer) {
  return issuer.jwks.empty() ? issuer.discovery : issuer.jwks;
}

}  // namespace

struct Issuers::Issuer {
  config::Issuer said;
  std::string fingerprint;
  net::PemFile certificates;
  // Under the mutex of Issuers:
  std::vector<IssuerKey> keys;
  std::optional<MonotonicTime> tried;  // when keys were last asked for
  bool is_fetching = false;
  net::Event fetched;
};

Issuers::Issuers(net::FilePool& pool, std::vector<net::PemFile> authorities)
    : pool_(pool), authorities_(std::move(authorities)), client_(pool, http::outbound()) {}

Issuers::~Issuers() = default;

std::string Issuers::key_of(const std::string& text) const {
  return fmt::format("{}{}", Digest::of(text).raw(), generation_.load());
}

Result<> Issuers::take(const std::vector<config::Issuer>& issuers) {
  std::vector<std::shared_ptr<Issuer>> taken;
  for (const config::Issuer& said : issuers) {
    auto issuer = std::make_shared<Issuer>();
    issuer->said = said;
    issuer->fingerprint = fingerprint_of(said);
    if (!said.certificates.empty()) {
      KR_TRY(issuer->certificates, net::PemFile::read(said.certificates));
    }
    taken.push_back(std::move(issuer));
  }
  const std::scoped_lock lock(mutex_);
  for (const auto& issuer : taken) {
    const auto old = std::ranges::find_if(
        issuers_, [&](const auto& one) { return key_source(one->said) == key_source(issuer->said); });
    if (old != issuers_.end()) issuer->keys = (*old)->keys;
  }
  issuers_ = std::move(taken);
  ++generation_;
  return {};
}

std::shared_ptr<Issuers::Issuer> Issuers::find(std::string_view name) const {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find_if(issuers_, [&](const auto& one) { return one->said.issuer == name; });
  return found == issuers_.end() ? nullptr : *found;
}

bool Issuers::is_theirs(std::string_view text) const {
  const auto parts = parts_of(text);
  return parts && find(text_at(parts->claims, "iss")) != nullptr;
}

bool Issuers::vouches_for(const Token& token) const {
  const std::scoped_lock lock(mutex_);
  return std::ranges::any_of(issuers_, [&](const auto& one) { return token.issuer == one->fingerprint; });
}

Issuers::Desk Issuers::desk() const {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find_if(issuers_, [](const auto& one) { return !one->said.realm.empty(); });
  return found == issuers_.end() ? Desk{} : Desk{(*found)->said.realm, (*found)->said.audience};
}

net::Task<Token> Issuers::read(std::string text, WallTime now, seconds grace) {
  const auto in_time = [&](Token token) -> Result<Token> {
    if (now > token.until + kIssuerSkew + grace)
      return denied("the token has expired; get a new one, for example with `kraken login --sso`");
    return token;
  };
  std::string key = key_of(text);
  if (auto known = known_.find(key, now)) co_return in_time(*std::move(known));
  const auto parts = parts_of(text);
  const auto issuer = parts ? find(text_at(parts->claims, "iss")) : nullptr;
  if (!issuer) co_return denied("the token is not from a trusted issuer");
  auto token = check(*issuer, text, now);
  if (!token && token.error().code == Code::kNotFound) {
    KR_CO_CHECK(co_await fetch_soon(issuer));
    token = check(*issuer, text, now);
  }
  if (!token) co_return denied(std::move(token).error().detail);
  known_.add(std::move(key), *token, now + kVerifyEvery, now);
  co_return in_time(*std::move(token));
}

/// kNotFound: its key is not known.
Result<Token> Issuers::check(const Issuer& issuer, std::string_view text, WallTime now) const {
  const auto parts = parts_of(text);
  const json& header = parts->header;
  const json& claims = parts->claims;
  const std::string algorithm = text_at(header, "alg");
  const config::Issuer& said = issuer.said;
  if (!std::ranges::contains(said.algorithms, algorithm))
    return denied(fmt::format("token signing algorithm \"{:.32}\" is not allowed", algorithm));
  for (const char* member : kRefused)
    if (header.contains(member)) return denied(fmt::format("token header parameter \"{}\" is not allowed", member));
  if (!is_for(claims, said.audience)) return denied("the token has the wrong audience (aud)");
  const auto until = time_at(claims, "exp");
  if (!until) return denied("the token has no expiration time (exp)");
  for (const char* begin : {"nbf", "iat"})
    if (const auto from = time_at(claims, begin); from && *from > now + kIssuerSkew)
      return denied("the token is not valid yet");

  const auto has_signed = [&](const net::PublicKey& key) {
    return key.algorithm() == algorithm && key.has_signed(parts->text, parts->signature);
  };
  if (const auto chain = header.find("x5c"); chain != header.end() && !issuer.certificates.text.empty()) {
    std::vector<std::string> certificates;
    for (const json& one : *chain)
      certificates.push_back(one.is_string() ? from_base64(one.get<std::string>()).value_or("") : "");
    KR_TRY(const auto key, net::PublicKey::of_chain(certificates, issuer.certificates, now));
    if (!has_signed(key)) return denied("the signature does not match the attached certificate");
  } else {
    const std::string name = text_at(header, "kid");
    const std::scoped_lock lock(mutex_);
    const auto is_named = [&](const IssuerKey& key) { return name.empty() || std::ranges::contains(key.names, name); };
    if (std::ranges::none_of(issuer.keys, is_named))
      return fail(Code::kNotFound, "the token's signing key is not in the issuer's key set");
    if (std::ranges::none_of(issuer.keys, [&](const IssuerKey& key) { return is_named(key) && has_signed(key.key); }))
      return denied("the token's signature does not match any of the issuer's keys");
  }

  KR_TRY(std::string subject, subject_of_claims(said, claims));
  const bool is_limited = claims.contains("access");
  return Token{.subject = std::move(subject),
               .mark = {},
               .scopes = scopes_in(claims),
               .until = *until,
               .is_limited = is_limited,
               .lists_catalog = !is_limited || has_catalog_scope(claims),
               .issuer = issuer.fingerprint,
               .exchange_for = is_limited ? std::nullopt : std::optional(said.login_lifetime.value_or(kLoginLasts)),
               .outlasts_login = !said.login_lifetime && *until > now + kLoginLasts};
}

net::Task<void> Issuers::fetch_soon(std::shared_ptr<Issuer> issuer) {
  const std::uint64_t seen = issuer->fetched.version();
  bool is_fetching = false;
  {
    const std::scoped_lock lock(mutex_);
    const MonotonicTime now = system_clock().monotonic();
    is_fetching = issuer->is_fetching;
    const bool is_early = issuer->tried && now < *issuer->tried + kFetchAtMost;
    if (key_source(issuer->said).empty() || (is_early && !is_fetching)) co_return Result<>();
    issuer->is_fetching = true;
    if (!is_fetching) issuer->tried = now;
  }
  if (!is_fetching) co_return co_await fetch(std::move(issuer));
  const auto waited = co_await issuer->fetched.wait(seen, kFetchMax);
  if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  co_return Result<>();
}

net::Task<void> Issuers::fetch(std::shared_ptr<Issuer> issuer) {
  // Also where this request is cancelled: others may wait for its end.
  struct End {
    std::mutex& mutex;
    Issuer& issuer;
    ~End() {
      {
        const std::scoped_lock lock(mutex);
        issuer.is_fetching = false;
      }
      issuer.fetched.notify();
    }
  } const end{mutex_, *issuer};
  const std::string& from = key_source(issuer->said);
  const auto text = co_await net::with_deadline(kFetchMax, load_key_set(issuer->said));
  if (!text && text.error().code == Code::kCancelled) co_return std::unexpected(text.error());
  auto keys = text ? read_jwks(*text) : std::unexpected(text.error());
  if (!keys) {
    log::warn("access.keys_not_fetched", "issuer={} from={} what=\"keeping the previous keys\" error=\"{}\"",
              issuer->said.issuer, from, keys.error().detail);
    co_return Result<>();
  }
  const std::scoped_lock lock(mutex_);
  if (std::ranges::equal(*keys, issuer->keys, {}, &IssuerKey::names, &IssuerKey::names)) co_return Result<>();
  log::info("access.keys", "issuer={} keys={}", issuer->said.issuer, keys->size());
  issuer->keys = *std::move(keys);
  ++generation_;
  co_return Result<>();
}

net::Task<std::string> Issuers::load_key_set(config::Issuer issuer) {
  if (issuer.jwks.starts_with('/'))
    co_return co_await pool_.run([&] { return file::read_all(issuer.jwks, kSetBytesMax); });
  if (!issuer.jwks.empty()) co_return co_await download(issuer, issuer.jwks);

  KR_CO_TRY(const std::string text, co_await download(issuer, issuer.discovery));
  const auto discovered = parse_message<OpenIdConfiguration>(text);
  if (!discovered || discovered->issuer != issuer.issuer)
    co_return fail(Code::kProtocol, "the response is not the OpenID configuration of {}", issuer.issuer);
  const std::string& url = discovered->jwks_uri;
  if (!config::is_secure_url(url) || (issuer.discovery.starts_with("https:") && !url.starts_with("https:")))
    co_return fail(Code::kProtocol, "jwks_uri \"{:.200}\" is not an https:// URL", url);
  co_return co_await download(issuer, url);
}

net::Task<std::string> Issuers::download(config::Issuer issuer, std::string address) {
  KR_CO_TRY(const http::Url url, http::parse_url(address));
  http::ClientRequest request;
  request.host = url.host;
  request.port = url.port;
  request.target = url.target;
  // Read for each download, because Kubernetes rotates both files.
  const auto read_credentials = [&]() -> Result<> {
    if (!issuer.token_file.empty()) {
      KR_TRY(const std::string token, read_secret(issuer.token_file));
      request.headers.set("Authorization", "Bearer " + token);
    }
    if (url.scheme != "https") return {};
    KR_TRY(const net::PemFile ca, net::PemFile::read(issuer.ca));
    net::TlsFiles trusted;
    trusted.authorities = issuer.ca.empty() ? authorities_ : std::vector{ca};
    KR_TRY(request.tls, net::TlsClient::make(trusted, issuer.ca.empty(), ""));
    return {};
  };
  KR_CO_CHECK(co_await pool_.run(read_credentials));
  KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
  if (response.status != 200) co_return fail(Code::kUnavailable, "the server returned HTTP {}", response.status);
  co_return co_await response.read_all(kSetBytesMax);
}

net::Task<void> Issuers::renew() {
  std::vector<std::shared_ptr<Issuer>> all;
  {
    const std::scoped_lock lock(mutex_);
    const MonotonicTime now = system_clock().monotonic();
    for (const auto& issuer : issuers_)
      if (issuer->said.jwks.starts_with('/')) issuer->tried.reset();
    std::ranges::copy_if(issuers_, std::back_inserter(all),
                         [now](const auto& one) { return !one->tried || now > *one->tried + kFetchEvery; });
  }
  for (auto& issuer : all) KR_CO_CHECK(co_await fetch_soon(std::move(issuer)));
  co_return Result<>();
}

}  // namespace kraken::access
