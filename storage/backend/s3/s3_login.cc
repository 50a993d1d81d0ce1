#include "storage/backend/s3/s3_login.h"

#include <algorithm>
#include <sstream>

#include "config/backends/s3.h"
#include "config/host.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/time_text.h"
#include "src/net/file_pool.h"
#include "storage/backend/http_service.h"
#include "storage/backend/s3/s3_xml.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kS3LoginBytesMax = 64 << 10;
constexpr std::uint64_t kProfileBytesMax = 1 << 20;
constexpr Duration kLastsUnsaid = 15min;

// "Container credential provider", "IMDS credential provider" in AWS's guide to its SDKs.
constexpr const char* kContainerServer = "http://169.254.170.2";
constexpr std::string_view kPlainServers[] = {"169.254.170.2", "169.254.170.23", "fd00:ec2::23"};
constexpr const char* kAwsInstanceServer = "http://169.254.169.254";
constexpr const char* kInstanceRoles = "/latest/meta-data/iam/security-credentials/";

using Who = S3Login::Who;

/// The environment, with "" for what is not in it.
class Variables {
 public:
  explicit Variables(const config::Environment& environment) : environment_(environment) {}
  std::string operator[](const char* name) const { return environment_(name).value_or(""); }

 private:
  const config::Environment& environment_;
};

Result<Who> fixed(const config::S3Backend& settings, const Variables& variables) {
  sigv4::Credentials credentials{settings.aws_access_key_id, settings.aws_secret_access_key.text,
                                 settings.aws_session_token.text};
  if (credentials.access_key_id.empty() && credentials.secret_access_key.empty())
    credentials = {variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"], variables["AWS_SESSION_TOKEN"]};
  if (!credentials.access_key_id.empty() && !credentials.secret_access_key.empty()) return credentials;
  return fail(Code::kInvalidArgument,
              "missing credentials; set `aws_access_key_id` and `aws_secret_access_key`, or the environment variables "
              "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or set `credentials: instance` to use this host's role");
}

Result<sigv4::Credentials> credentials_of(const S3Profile& profile) {
  const auto text = file::read_all(profile.file, kProfileBytesMax);
  if (!text) return fail(Code::kDenied, "cannot read AWS's credentials file: {}", text.error().detail);
  sigv4::Credentials keys;
  std::istringstream lines(*text);
  bool is_inside = false;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('[')) is_inside = line.starts_with("[" + profile.name + "]");
    if (!is_inside || !line.contains('=')) continue;
    line[line.find('=')] = ' ';
    std::string key;
    std::string value;
    std::istringstream(line) >> key >> value;
    if (key == "aws_access_key_id") keys.access_key_id = value;
    if (key == "aws_secret_access_key") keys.secret_access_key = value;
    if (key == "aws_session_token") keys.session_token = value;
  }
  if (keys.access_key_id.empty() || keys.secret_access_key.empty())
    return fail(Code::kDenied, "{} has no access keys for profile {}", profile.file, profile.name);
  return keys;
}

Result<Who> profile(const Variables& variables) {
  S3Profile profile{.file = variables["AWS_SHARED_CREDENTIALS_FILE"], .name = variables["AWS_PROFILE"]};
  if (profile.file.empty() && !variables["HOME"].empty()) profile.file = variables["HOME"] + "/.aws/credentials";
  if (profile.name.empty()) profile.name = "default";
  KR_CHECK(credentials_of(profile));
  return profile;
}

Result<Who> container(const Variables& variables) {
  const std::string path = variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"];
  const std::string whole = variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"];
  if (path.empty() && whole.empty())
    return fail(Code::kInvalidArgument,
                "`credentials: container` needs AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI in the "
                "environment, which ECS and EKS set");
  auto server = http::parse_url(path.empty() ? whole : kContainerServer + path);
  if (!server) return fail(Code::kInvalidArgument, "AWS_CONTAINER_CREDENTIALS_FULL_URI is not a valid URL");
  const std::string host = config::plain_host(server->host);
  const bool is_near = config::is_loopback(host) || std::ranges::contains(kPlainServers, host);
  if (server->scheme != "https" && !is_near)
    return fail(Code::kInvalidArgument, "AWS_CONTAINER_CREDENTIALS_FULL_URI points to {} without TLS; use https", host);
  return S3Container{.server = *std::move(server),
                     .authorization = variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"],
                     .authorization_file = variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"]};
}

Result<Who> web_identity(const config::S3Backend& settings, const Variables& variables) {
  S3Identity identity{.server = {},
                      .role = variables["AWS_ROLE_ARN"],
                      .session = variables["AWS_ROLE_SESSION_NAME"],
                      .token_file = variables["AWS_WEB_IDENTITY_TOKEN_FILE"]};
  if (identity.role.empty() || identity.token_file.empty())
    return fail(Code::kInvalidArgument,
                "`credentials: web_identity` needs AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE in the environment");
  if (identity.session.empty()) identity.session = "kraken";
  std::string server = variables["AWS_ENDPOINT_URL_STS"];
  const std::string region = settings.region.empty() ? "us-east-1" : settings.region;
  if (server.empty())
    server = fmt::format("https://sts.{}.amazonaws.com{}", region, region.starts_with("cn-") ? ".cn" : "");
  auto url = http::parse_url(server);
  if (!url) return fail(Code::kInvalidArgument, "AWS_ENDPOINT_URL_STS is not a valid URL");
  if (url->scheme != "https" && !config::is_loopback(url->host))
    return fail(Code::kInvalidArgument, "AWS_ENDPOINT_URL_STS points to {} without TLS; use https", url->host);
  identity.server = *std::move(url);
  return identity;
}

Result<Who> instance(const Variables& variables) {
  const std::string named = variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"];
  auto server = http::parse_url(named.empty() ? kAwsInstanceServer : named);
  if (!server) return fail(Code::kInvalidArgument, "AWS_EC2_METADATA_SERVICE_ENDPOINT is not a valid URL");
  return S3Instance{.server = *std::move(server)};
}

struct IssuedKeys {
  std::string id{}, secret{}, token{}, expiration{};
  void fields(this auto& s, auto each) {
    each("AccessKeyId", s.id, Presence::kNullable);
    each("SecretAccessKey", s.secret, Presence::kNullable);
    each("Token", s.token, Presence::kNullable);
    each("Expiration", s.expiration, Presence::kNullable);
  }
};

}  // namespace

Result<Who> S3Login::who(const config::S3Backend& settings, const config::Environment& environment) {
  const Variables variables(environment);
  if (settings.credentials == "container") return container(variables);
  if (settings.credentials == "web_identity") return web_identity(settings, variables);
  if (settings.credentials == "instance") return instance(variables);
  if (settings.credentials == "profile") return profile(variables);
  auto keys = fixed(settings, variables);
  const bool has_part = !settings.aws_access_key_id.empty() || !settings.aws_secret_access_key.text.empty();
  if (keys || has_part || !settings.credentials.empty()) return keys;
  if (!variables["AWS_WEB_IDENTITY_TOKEN_FILE"].empty()) return web_identity(settings, variables);
  if (auto found = profile(variables); found || !variables["AWS_PROFILE"].empty()) return found;
  if (!variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].empty() ||
      !variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"].empty())
    return container(variables);
  return keys;
}

S3Login::S3Login(http::Client& client, net::FilePool& files, Who who, std::shared_ptr<const net::TlsClient> tls,
                 const Clock& clock)
    : client_(client),
      files_(files),
      who_(std::move(who)),
      tls_(std::move(tls)),
      clock_(clock),
      renewed_([this] { return ask(); }, clock) {}

net::Task<sigv4::Credentials> S3Login::credentials() {
  if (const auto* const fixed = std::get_if<sigv4::Credentials>(&who_)) co_return *fixed;
  co_return co_await renewed_.get();
}

bool S3Login::drop(const sigv4::Credentials& ended) {
  if (std::holds_alternative<sigv4::Credentials>(who_)) return false;
  renewed_.drop(ended);
  return true;
}

net::Task<S3Login::Given> S3Login::ask() {
  if (const auto* const container = std::get_if<S3Container>(&who_)) return ask_container(*container);
  if (const auto* const identity = std::get_if<S3Identity>(&who_)) return ask_sts(*identity);
  if (const auto* const profile = std::get_if<S3Profile>(&who_)) return read_profile(*profile);
  return ask_instance(std::get<S3Instance>(who_));
}

net::Task<S3Login::Given> S3Login::ask_container(S3Container container) {
  http::Headers headers;
  if (!container.authorization_file.empty()) {
    KR_CO_TRY(container.authorization, co_await read_secret(files_, container.authorization_file));
  }
  if (!container.authorization.empty()) headers.set("Authorization", container.authorization);
  KR_CO_TRY(const std::string json, co_await text_from(container.server, http::Method::kGet, std::move(headers), ""));
  co_return given_in(json);
}

net::Task<S3Login::Given> S3Login::ask_sts(S3Identity identity) {
  KR_CO_TRY(const std::string token, co_await read_secret(files_, identity.token_file));
  std::string body = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&WebIdentityToken={}",
      http::query_escape(identity.role), http::query_escape(identity.session), http::query_escape(token));
  const http::Headers headers{{"Content-Type", "application/x-www-form-urlencoded"}};
  KR_CO_TRY(const std::string xml, co_await text_from(identity.server, http::Method::kPost, headers, std::move(body)));
  KR_CO_TRY(const s3_xml::RoleCredentials given, s3_xml::parse_role_credentials(xml));
  co_return Given{.login = {given.access_key_id, given.secret_access_key, given.session_token},
                  .lasts = until(given.expiration)};
}

/// In its second version alone, whose token no other host can have.
net::Task<S3Login::Given> S3Login::ask_instance(S3Instance instance) {
  http::Url url = instance.server;
  url.target = "/latest/api/token";
  const http::Headers lasting{{"X-aws-ec2-metadata-token-ttl-seconds", "300"}};
  KR_CO_TRY(const std::string token, co_await text_from(url, http::Method::kPut, lasting, ""));
  const http::Headers headers{{"X-aws-ec2-metadata-token", token}};
  url.target = kInstanceRoles;
  KR_CO_TRY(const std::string roles, co_await text_from(url, http::Method::kGet, headers, ""));
  const std::string role = roles.substr(0, roles.find('\n'));
  if (role.empty()) co_return fail(Code::kDenied, "no IAM role is attached to this instance");
  url.target += http::path_escape(role);
  KR_CO_TRY(const std::string json, co_await text_from(url, http::Method::kGet, headers, ""));
  co_return given_in(json);
}

net::Task<std::string> S3Login::text_from(http::Url url, http::Method method, http::Headers headers, std::string body) {
  http::ClientRequest request;
  request.method = method;
  request.host = url.host;
  request.port = url.port;
  request.target = url.target;
  if (url.scheme == "https") request.tls = tls_;
  request.headers = std::move(headers);
  request.body = std::move(body);
  request.dial_timeout = 2s;
  request.timeout = 10s;
  request.bypasses_proxy = !std::holds_alternative<S3Identity>(who_);
  KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
  KR_CO_TRY(std::string text, co_await response.read_all(kS3LoginBytesMax));
  if (response.status == 200) co_return text;
  const auto said = s3_xml::parse_refusal(text);
  const bool may_pass = response.status >= 500 || response.status == 429;
  co_return fail(may_pass ? Code::kUnavailable : Code::kDenied, "cannot get credentials from {}: HTTP {}{}{}{}{:.{}}",
                 url.host, response.status, said ? " " : "", said ? said->code : "", said ? ": " : "",
                 said ? said->message : "", kMessageShown);
}

net::Task<S3Login::Given> S3Login::read_profile(S3Profile profile) {
  KR_CO_TRY(auto keys, co_await files_.run([&profile] { return credentials_of(profile); }));
  co_return Given{.login = std::move(keys), .lasts = 2min};
}

Duration S3Login::until(const std::string& expiration) const {
  const auto end = parse_time(expiration, TimeForm::kDateTime);
  return end ? std::max<Duration>(*end - clock_.wall(), Duration::zero()) : kLastsUnsaid;
}

Result<S3Login::Given> S3Login::given_in(std::string_view text) const {
  const auto keys = parse_message<IssuedKeys>(text).value_or(IssuedKeys());
  Given given{.login = {keys.id, keys.secret, keys.token}, .lasts = until(keys.expiration)};
  if (given.login.access_key_id.empty() || given.login.secret_access_key.empty())
    return fail(Code::kProtocol, "the S3 credentials response has no access keys");
  return given;
}

}  // namespace kraken::backend
