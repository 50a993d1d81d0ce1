#include "storage/backend/s3/s3_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "config/host.h"
#include "http/host_line.h"
#include "http/url.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/time_text.h"
#include "src/core/base64.h"
#include "src/core/md5.h"
#include "src/net/file_pool.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/s3/s3_xml.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kS3ResponseBytesMax = 1 << 20;
constexpr Duration kClockForgiven = 14min;        // S3's limit is 15
constexpr std::uint64_t kExpectedFrom = 1 << 20;  // bytes of a body
constexpr int kCorrectionsMax = 2;                // one for each thing that can be corrected

struct Meaning {
  std::string_view s3_code;
  Code code;
  std::string_view advice;
};
constexpr Meaning kMeanings[] = {
    {"NoSuchBucket", Code::kDenied, "create the bucket, or correct `bucket`, `region` or `endpoint`"},
    {"InvalidAccessKeyId", Code::kDenied, "the server does not recognize this `aws_access_key_id`"},
    {"SignatureDoesNotMatch", Code::kDenied, "`aws_secret_access_key` does not match the access key"},
    {"ExpiredToken", Code::kDenied, "`aws_session_token` has expired; configure new credentials"},
    {"InvalidToken", Code::kDenied, "`aws_session_token` does not match the access key"},
    {"InvalidObjectState", Code::kDenied, "the object is archived; restore it, and exclude it from the lifecycle rule"},
    {"QuotaExceeded", Code::kDenied, "the bucket's storage quota is exceeded"},
    {"XAmzContentSHA256Mismatch", Code::kDigestMismatch, ""},
    {"BadDigest", Code::kDigestMismatch, ""},
    {"EntityTooLarge", Code::kTooLarge, ""},
    {"SlowDown", Code::kOverloaded, ""},
    {"PermanentRedirect", Code::kDenied, "the bucket is at a different endpoint; correct `region` or `endpoint`"},
    {"AuthorizationHeaderMalformed", Code::kDenied, "correct `region`"},
    {"RequestTimeTooSkewed", Code::kUnavailable,
     "this host's clock differs too much from the server's; synchronize it"},
    {"InternalError", Code::kUnavailable, ""},
    {"RequestTimeout", Code::kUnavailable, ""},
    {"OperationAborted", Code::kUnavailable, ""},
};

Code s3_code(int status) {
  switch (status) {
    case 404:
      return Code::kNotFound;
    case 301:
    case 401:
    case 403:
    case 507:
      return Code::kDenied;
    case 416:
      return Code::kRangeNotSatisfiable;
    case 429:
      return Code::kOverloaded;
    case 405:
    case 501:
      return Code::kUnsupported;
    case 307:  // a new bucket, whose name has not reached every server yet
    case 408:
    case 409:
    case 425:
      return Code::kUnavailable;
    default:
      return status >= 500 ? Code::kUnavailable : Code::kInvalidArgument;
  }
}

/// The right that a request needs, in AWS's words.
std::string_view right_for(const S3Request& request) {
  const auto aborts = [](const auto& pair) { return pair.first == "uploadId"; };
  switch (request.method) {
    case http::Method::kHead:
      return "s3:GetObject, and s3:ListBucket (without it, missing objects return 403)";
    case http::Method::kGet:
      return request.key.empty() ? "s3:ListBucket" : "s3:GetObject";
    case http::Method::kDelete:
      return std::ranges::any_of(request.query, aborts) ? "s3:AbortMultipartUpload" : "s3:DeleteObject";
    default:
      return "s3:PutObject";
  }
}

net::Task<std::string> content_md5(net::FilePool& files, std::variant<std::string, http::FileBody> body) {
  Md5 md5;
  if (const auto* const text = std::get_if<std::string>(&body)) {
    md5.update(*text);
    co_return base64(md5.finish());
  }
  auto& left = std::get<http::FileBody>(body);
  std::vector<char> buffer(1 << 20);
  const auto step = [&]() -> Result<> {
    KR_TRY(const std::size_t got,
           file::read_at(left.fd, std::span(buffer).first(std::min<std::uint64_t>(buffer.size(), left.length)),
                         left.offset));
    if (got == 0) return fail(Code::kDigestMismatch, "the file is truncated");
    md5.update({buffer.data(), got});
    left.offset += got;
    left.length -= got;
    return {};
  };
  while (left.length > 0) KR_CO_CHECK(co_await files.run(step));
  co_return base64(md5.finish());
}

}  // namespace

S3Service::S3Service(http::Client& client, net::FilePool& files, S3Access access, const Clock& clock)
    : client_(client),
      files_(files),
      access_(std::move(access)),
      clock_(clock),
      login_(client, files, access_.who, access_.elsewhere.tls, clock) {
  terms_.region = access_.bucket.region;
}

S3Service::Terms S3Service::terms() {
  const std::scoped_lock lock(mutex_);
  return terms_;
}

http::ClientRequest S3Service::signed_request(const S3Request& request, const sigv4::Credentials& credentials,
                                              const Terms& terms, const Server& server) const {
  http::ClientRequest out;
  out.method = request.method;
  out.host = server.host;
  out.port = server.port;
  out.tls = access_.tls;
  out.target = sigv4::target_of(access_.bucket.path(request.key), request.query);
  std::visit([&out](const auto& body) { out.body = body; }, request.body);
  // A redirect, a missing right or "slow down" then costs no body.
  const auto* const file = std::get_if<http::FileBody>(&request.body);
  out.expects_continue = file != nullptr && file->length >= kExpectedFrom;
  // Times are for silence, never for length: a blob may take an hour.
  out.dial_timeout = 5s;
  out.timeout = request.silence;
  out.idle_timeout = request.silence;
  const sigv4::Request to_sign{.method = request.method,
                               .host = http::host_line(out.host, out.port, out.tls != nullptr),
                               .target = out.target,
                               .headers = request.headers,
                               .payload = request.payload};
  const auto now = clock_.wall() + std::chrono::duration_cast<WallTime::duration>(terms.clock_behind);
  out.headers = sigv4::sign(to_sign, credentials, terms.region, now);
  return out;
}

net::Task<http::ClientResponse> S3Service::ask(S3Request request) {
  std::optional<Server> redirected;
  bool is_renewed = false;
  const auto lacks_md5 = [&] { return request.method == http::Method::kPut && !request.headers.has("Content-MD5"); };
  for (int corrections = 0;; ++corrections) {
    if (needs_md5_ && lacks_md5()) {
      KR_CO_TRY(std::string md5, co_await content_md5(files_, request.body));
      request.headers.set("Content-MD5", std::move(md5));
    }
    KR_CO_TRY(const sigv4::Credentials credentials, co_await credentials_now());
    const Terms used = terms();
    const Server server =
        redirected.value_or(Server{.host = access_.bucket.host(used.region), .port = access_.bucket.port});
    const bool is_exposed = access_.tls == nullptr && !access_.plaintext && !config::is_loopback(server.host);
    if (is_exposed && !credentials.session_token.empty())
      co_return fail(Code::kDenied,
                     "refusing to send a session token to {} without TLS; remove `disable_ssl`, or add `plaintext: "
                     "true` to the entry",
                     server.host);
    http::ClientRequest sent = signed_request(request, credentials, used, server);
    if (redirected)
      KR_CO_CHECK(co_await restrict_egress(client_, access_.bucket.host(used.region), sent, access_.elsewhere.allowed));
    KR_CO_TRY(auto response, co_await send_with_retries(client_, std::move(sent)));
    if (response.status / 100 == 2) co_return response;
    if (response.status == 307 && response.headers.has("Location") && !redirected) {
      KR_CO_TRY(redirected, follow(response.headers.first("Location"), server.host));
      continue;
    }
    if (corrections < kCorrectionsMax && correct(response, used)) continue;
    const auto text = co_await response.read_all(kS3ResponseBytesMax);
    const std::string_view said = text ? std::string_view(*text) : std::string_view();
    const auto reason = s3_xml::parse_refusal(said);
    if (reason && (reason->code == "InvalidRequest" || reason->code == "MissingContentMD5") && lacks_md5()) {
      needs_md5_ = true;
      continue;
    }
    const bool has_ended = reason && reason->code == "ExpiredToken";
    if (has_ended && !std::exchange(is_renewed, true) && login_.drop(credentials)) continue;
    Error refused = as_refusal(refusal(request, response.status, said), response);
    if (has_ended || (reason && (reason->code == "InvalidAccessKeyId" || reason->code == "SignatureDoesNotMatch")))
      refused.refused = Refused::kLogin;
    if (refused.code == Code::kOverloaded) slots().slow_down();
    co_return std::unexpected(std::move(refused));
  }
}

net::Task<sigv4::Credentials> S3Service::credentials_now() {
  auto credentials = co_await login_.credentials();
  // Nothing was sent to the service, so nothing can have happened there.
  if (!credentials && of_change(credentials.error()).code == Code::kOutcomeUnknown)
    credentials.error().code = Code::kUnavailable;
  co_return credentials;
}

Result<S3Service::Server> S3Service::follow(std::string_view location, const std::string& from) const {
  const auto url = http::parse_url(location);
  const std::string_view scheme = access_.tls == nullptr ? "http" : "https";
  if (!url || url->scheme != scheme || !is_same_site(from, url->host))
    return fail(Code::kDenied, "refusing the redirect from {} to {}: the target must use {} and be in the same domain",
                from, url ? url->host : "an invalid URL", scheme);
  return Server{.host = url->host, .port = url->port};
}

net::Task<WholeAnswer> S3Service::change(S3Request request) {
  auto response = co_await ask(std::move(request));
  co_return co_await answer_to_change(std::move(response), kS3ResponseBytesMax);
}

bool S3Service::correct(const http::ClientResponse& response, const Terms& used) {
  const std::string region(response.headers.first("x-amz-bucket-region"));
  const auto date = parse_time(response.headers.first("Date"), TimeForm::kHttp);
  const std::scoped_lock lock(mutex_);
  if ((response.status == 301 || response.status == 400) && is_region(region) && region != used.region) {
    if (region != terms_.region)  // else another request was faster
      log::warn("s3.region_corrected", "bucket={} configured={} right={}", access_.bucket.name, used.region, region);
    terms_.region = region;
    return true;
  }
  if (response.status != 403 || !date) return false;
  const Duration behind = *date - clock_.wall();
  if (std::chrono::abs(behind - used.clock_behind) < kClockForgiven) return false;
  if (std::chrono::abs(behind - terms_.clock_behind) >= kClockForgiven)
    log::warn("s3.clock_corrected", "bucket={} behind_seconds={}", access_.bucket.name, behind / 1s);
  terms_.clock_behind = behind;
  return true;
}

Error S3Service::refusal(const S3Request& request, int status, std::string_view text) const {
  // Of the text no more than code and message: the rest repeats what was signed, a session's token included.
  const auto said = s3_xml::parse_refusal(text);
  const std::string what = fmt::format(
      "{} of {}/{}: HTTP {}{}{}{}{:.{}}", http::name_of(request.method), access_.bucket.name, request.key, status,
      said ? " " : "", said ? said->code : "", said ? ": " : "", said ? said->message : "", kMessageShown);
  const auto meaning = std::ranges::find(kMeanings, said ? said->code : "", &Meaning::s3_code);
  if (meaning != std::end(kMeanings))
    return {meaning->code, what + (meaning->advice.empty() ? "" : "; ") + std::string(meaning->advice)};
  // The answer to a HEAD has no words.
  if (status == 403 && !said)
    return {Code::kDenied,
            fmt::format("{}; the credentials are invalid or lack the permission {}", what, right_for(request))};
  if (said && said->code == "AccessDenied")
    return {Code::kDenied, fmt::format("{}; the access key needs the permission {}", what, right_for(request))};
  return {s3_code(status), what};
}

}  // namespace kraken::backend
