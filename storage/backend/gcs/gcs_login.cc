#include "storage/backend/gcs/gcs_login.h"

#include <algorithm>
#include <map>

#include "config/backends/gcs.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/time_text.h"
#include "src/net/file_pool.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/gcs/gcs_json.h"
#include "storage/backend/http_service.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kScope = "https://www.googleapis.com/auth/devstorage.read_write";
constexpr std::string_view kScopeToImpersonate = "https://www.googleapis.com/auth/iam";
constexpr const char* kGoogleInstanceServer = "metadata.google.internal";
constexpr const char* kInstanceToken = "/computeMetadata/v1/instance/service-accounts/default/token";
constexpr Duration kTokenLastsMax = 24h;
constexpr Duration kGcsLoginDialTimeout = 5s;
constexpr std::size_t kGcsLoginBytesMax = 64 << 10;
constexpr std::uint64_t kGcsKeyFileBytesMax = 64 << 10;

bool is_visible(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

Result<Lasting<std::string>> lasting(std::string token, Duration lasts) {
  if (!is_visible(token)) return fail(Code::kProtocol, "the response has no valid token");
  return Lasting<std::string>{.login = std::move(token), .lasts = std::clamp(lasts, Duration::zero(), kTokenLastsMax)};
}

Result<Lasting<std::string>> token_in(std::string_view json) {
  KR_TRY(gcs_json::Token given, gcs_json::parse_token(json));
  return lasting(std::move(given.text), std::chrono::seconds(std::min<std::uint64_t>(given.lasts_seconds, 1 << 30)));
}

http::ClientRequest form(std::initializer_list<std::pair<std::string_view, std::string_view>> fields) {
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.headers.set("Content-Type", "application/x-www-form-urlencoded");
  std::string body;
  for (const auto& [name, value] : fields)
    body += fmt::format("{}{}={}", body.empty() ? "" : "&", name, http::query_escape(value));
  request.body = std::move(body);
  return request;
}

using TextMembers = std::map<std::string, Lenient<std::optional<std::string>>>;

struct CredentialsType {
  std::string type{};
  void fields(this auto& s, auto each) { KR_NULLABLE(type) }
};

struct ExternalAccountFile {
  struct Format {
    std::string subject_token_field_name{};
    void fields(this auto& s, auto each) { KR_NULLABLE(subject_token_field_name) }
  };
  struct Source {
    std::string file{}, url{};
    std::optional<std::string> environment_id{};
    TextMembers headers{};
    Format format{};
    void fields(this auto& s, auto each) { KR_NULLABLE(file, url, environment_id, headers, format) }
  };
  std::string type{}, audience{}, subject_token_type{}, token_url{}, service_account_impersonation_url{};
  Lenient<Source> credential_source{};
  void fields(this auto& s, auto each) {
    KR_NULLABLE(type, audience, subject_token_type, token_url, service_account_impersonation_url, credential_source)
  }
};

struct Impersonation {
  std::vector<std::string> scope{};
  void fields(this auto& s, auto each) { KR_REQUIRED(scope) }
};

}  // namespace

Result<GcsIdentity> GcsIdentity::parse(std::string_view text) {
  const auto account = parse_message<ExternalAccountFile>(text).value_or(ExternalAccountFile());
  if (account.type != "external_account")
    return fail(Code::kInvalidArgument,
                "`credentials: web_identity` requires an external account JSON file; set `access_file` or the "
                "environment variable GOOGLE_APPLICATION_CREDENTIALS");
  const ExternalAccountFile::Source& source = account.credential_source.value;
  GcsIdentity identity{.audience = account.audience,
                       .token_type = account.subject_token_type,
                       .token_server = {},
                       .token_file = source.file,
                       .token_field = source.format.subject_token_field_name,
                       .impersonated = {}};
  if (identity.token_file.empty()) {
    auto url = http::parse_url(source.url);
    if (!url || source.environment_id)
      return fail(Code::kInvalidArgument,
                  "the external account needs a `file` or `url` credential source; AWS and executable sources are not "
                  "supported");
    identity.token_source = *std::move(url);
    for (const auto& [name, header] : source.headers)
      if (header.value) identity.source_headers.add(name, *header.value);
  }
  auto server = http::parse_url(account.token_url);
  if (!server) return fail(Code::kInvalidArgument, "the external account's `token_url` is not a valid URL");
  identity.token_server = *std::move(server);
  if (const std::string& url = account.service_account_impersonation_url; !url.empty()) {
    auto impersonated = http::parse_url(url);
    if (!impersonated)
      return fail(Code::kInvalidArgument,
                  "the external account's `service_account_impersonation_url` is not a valid URL");
    identity.impersonated = *std::move(impersonated);
  }
  return identity;
}

Result<std::optional<GcsLogin::Who>> GcsLogin::who(const config::GcsBackend& settings,
                                                   const config::Environment& environment) {
  if (settings.credentials == "instance") {
    auto server = http::parse_url("http://" + environment("GCE_METADATA_HOST").value_or(kGoogleInstanceServer));
    if (!server) return fail(Code::kInvalidArgument, "GCE_METADATA_HOST is not a valid host");
    return GcsInstance{.server = *std::move(server)};
  }
  const bool is_identity = settings.credentials == "web_identity";
  std::string json = settings.access_blob.text;
  std::string file = settings.access_file;
  const bool is_emulator = settings.credentials.empty() && settings.endpoint.starts_with("http://");
  if (!is_emulator && json.empty() && file.empty()) file = environment("GOOGLE_APPLICATION_CREDENTIALS").value_or("");
  if (!file.empty()) {
    KR_TRY(json, file::read_all(file, kGcsKeyFileBytesMax));
  }
  const std::string type = parse_message<CredentialsType>(json).value_or(CredentialsType()).type;
  if (is_identity || (settings.credentials.empty() && type == "external_account")) {
    KR_TRY(GcsIdentity identity, GcsIdentity::parse(json));
    return identity;
  }
  if (json.empty()) return std::nullopt;
  KR_TRY(GcsAccount account, GcsAccount::parse(json));
  return account;
}

GcsLogin::GcsLogin(http::Client& client, net::FilePool& files, Who who, std::string storage, Elsewhere elsewhere,
                   const Clock& clock)
    : client_(client),
      files_(files),
      who_(std::move(who)),
      storage_(std::move(storage)),
      elsewhere_(std::move(elsewhere)),
      clock_(clock),
      renewed_([this] { return ask(); }, clock) {}

net::Task<GcsLogin::Given> GcsLogin::ask() {
  if (const auto* const account = std::get_if<GcsAccount>(&who_)) return ask_for(*account);
  if (const auto* const instance = std::get_if<GcsInstance>(&who_)) return ask_instance(*instance);
  return exchange(std::get<GcsIdentity>(who_));
}

net::Task<GcsLogin::Given> GcsLogin::ask_for(GcsAccount account) {
  KR_CO_TRY(const std::string asserted, account.assertion(kScope, clock_.wall()));
  auto request = form({{"grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"}, {"assertion", asserted}});
  auto json = co_await answer_of(account.token_server, Named::kByFile, std::move(request));
  if (!json) co_return std::unexpected(std::move(json).error().within(account.email));
  co_return token_in(*json);
}

net::Task<GcsLogin::Given> GcsLogin::ask_instance(GcsInstance instance) {
  instance.server.target = kInstanceToken;
  http::ClientRequest request;
  request.headers.set("Metadata-Flavor", "Google");
  request.bypasses_proxy = true;
  KR_CO_TRY(const std::string json, co_await answer_of(instance.server, Named::kBySettings, std::move(request)));
  co_return token_in(json);
}

net::Task<std::string> GcsLogin::subject_token(GcsIdentity identity) {
  constexpr std::uint64_t kSourceBytesMax = 64 << 10;
  if (!identity.token_source && identity.token_field.empty())
    co_return co_await read_secret(files_, identity.token_file);
  http::ClientRequest request;
  request.headers = identity.source_headers;
  const auto read_json = [&]() -> Result<std::string> {
    auto text = file::read_all(identity.token_file, kSourceBytesMax);
    if (!text) return fail(Code::kDenied, "cannot read credentials: {}", text.error().detail);
    return text;
  };
  // The source is usually local, so it counts as a configured address.
  auto reading = identity.token_source ? answer_of(*identity.token_source, Named::kBySettings, std::move(request))
                                       : files_.run(read_json);
  KR_CO_TRY(std::string token, co_await std::move(reading));
  if (identity.token_field.empty()) co_return token;
  auto members = parse_message<TextMembers>(token).value_or(TextMembers());
  token = members[identity.token_field].value.value_or("");
  if (token.empty())
    co_return fail(Code::kDenied, "the external account's credential source has no `{}`", identity.token_field);
  co_return token;
}

net::Task<GcsLogin::Given> GcsLogin::exchange(GcsIdentity identity) {
  KR_CO_TRY(const std::string theirs, co_await subject_token(identity));
  auto request = form({{"grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"},
                       {"requested_token_type", "urn:ietf:params:oauth:token-type:access_token"},
                       {"audience", identity.audience},
                       {"scope", identity.impersonated ? kScopeToImpersonate : kScope},
                       {"subject_token_type", identity.token_type},
                       {"subject_token", theirs}});
  KR_CO_TRY(const std::string json, co_await answer_of(identity.token_server, Named::kByFile, std::move(request)));
  KR_CO_TRY(Given given, token_in(json));
  if (!identity.impersonated) co_return given;
  co_return co_await impersonate(*identity.impersonated, std::move(given.login));
}

net::Task<GcsLogin::Given> GcsLogin::impersonate(http::Url server, std::string token) {
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.headers = {{"Authorization", "Bearer " + token}, {"Content-Type", "application/json"}};
  request.body = message_text(Impersonation{.scope = {std::string(kScope)}});
  KR_CO_TRY(const std::string text, co_await answer_of(std::move(server), Named::kByFile, std::move(request)));
  KR_CO_TRY(gcs_json::AccountToken given, gcs_json::parse_account_token(text));
  const auto end = parse_time(given.expires, TimeForm::kDateTime);
  co_return lasting(std::move(given.text), end ? *end - clock_.wall() : Duration::zero());
}

net::Task<std::string> GcsLogin::answer_of(http::Url server, Named named, http::ClientRequest request) {
  request.host = server.host;
  request.port = server.port;
  request.target = server.target;
  if (server.scheme == "https") request.tls = elsewhere_.tls;
  request.dial_timeout = kGcsLoginDialTimeout;
  request.timeout = 30s;
  if (named == Named::kByFile) KR_CO_CHECK(co_await restrict_egress(client_, storage_, request, elsewhere_.allowed));
  KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
  KR_CO_TRY(std::string text, co_await response.read_all(kGcsLoginBytesMax));
  if (response.status == 200) co_return text;
  const auto said = gcs_json::parse_refusal(text);
  const bool may_pass = response.status >= 500 || response.status == 429;
  co_return fail(may_pass ? Code::kUnavailable : Code::kDenied, "cannot get a token from {}: HTTP {}{}{}{}{:.{}}",
                 server.host, response.status, said ? " " : "", said ? said->reason : "", said ? ": " : "",
                 said ? said->message : "", kMessageShown);
}

}  // namespace kraken::backend
