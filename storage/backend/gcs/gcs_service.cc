#include "storage/backend/gcs/gcs_service.h"

#include <algorithm>

#include "src/base/text.h"
#include "storage/backend/backend.h"
#include "storage/backend/gcs/gcs_json.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kGcsResponseBytesMax = 1 << 20;
constexpr std::size_t kGcsMessageShown = 300;
constexpr int kMoreWanted = 308;

/// All but letters, digits and -_.~ , slashes too: the whole name is one part of the path.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : http::query_escape(text)) {
    if (c == '+') {
      out += "%20";
    } else {
      out += c;
    }
  }
  return out;
}

std::string with_query(std::string target, const GcsService::Query& query) {
  for (char before = '?'; const auto& [key, value] : query) {
    target += before + key + "=" + escaped(value);
    before = '&';
  }
  return target;
}

Code gcs_code(int status) {
  switch (status) {
    case 401:
    case 403:
      return Code::kDenied;
    case 404:
    case 410:
      return Code::kNotFound;
    case 408:
      return Code::kUnavailable;
    case 412:
      return Code::kConflict;
    case 416:
      return Code::kRangeNotSatisfiable;
    case 429:
      return Code::kOverloaded;
    default:
      return status >= 500 ? Code::kUnavailable : Code::kInvalidArgument;
  }
}

}  // namespace

GcsService::GcsService(http::Client& client, net::FilePool& files, GcsAccess access, const Clock& clock)
    : client_(client),
      access_(std::move(access)),
      login_(access_.who ? std::make_unique<GcsLogin>(client, files, *access_.who, access_.endpoint.host,
                                                      access_.elsewhere, clock)
                         : nullptr) {}

std::string GcsService::objects(const Query& query) const {
  return with_query("/storage/v1/b/" + escaped(access_.bucket) + "/o", query);
}

std::string GcsService::object(std::string_view name, const Query& query) const {
  return with_query(objects({}) + "/" + escaped(name), query);
}

std::string GcsService::uploads(const Query& query) const { return "/upload" + objects(query); }

http::ClientRequest GcsService::with_login(const GcsRequest& request, const std::string& token) const {
  http::ClientRequest out;
  out.method = request.method;
  out.host = access_.endpoint.host;
  out.port = access_.endpoint.port;
  if (access_.endpoint.scheme == "https") out.tls = access_.tls;
  out.target = request.target;
  out.headers = request.headers;
  if (!token.empty()) out.headers.set("Authorization", "Bearer " + token);
  std::visit([&out](const auto& body) { out.body = body; }, request.body);
  // Times are for silence, never for length: a blob may take an hour.
  out.dial_timeout = 5s;
  out.timeout = 30s;
  out.idle_timeout = 30s;
  return out;
}

net::Task<http::ClientResponse> GcsService::ask(GcsRequest request) {
  for (bool is_first = true;; is_first = false) {
    std::string token;
    if (login_ != nullptr) {
      auto given = co_await login_->token();
      if (!given) {
        // Nothing was sent to the service, so nothing can have happened there.
        Error error = std::move(given).error();
        if (of_change(error).code == Code::kOutcomeUnknown) error.code = Code::kUnavailable;
        co_return std::unexpected(std::move(error));
      }
      token = *std::move(given);
    }
    KR_CO_TRY(auto response, co_await send_with_retries(client_, with_login(request, token)));
    if (response.status / 100 == 2 || (request.is_in_session && response.status == kMoreWanted)) co_return response;
    if (response.status == 401 && is_first && login_ != nullptr) {
      login_->drop(token);
      continue;
    }
    const auto text = co_await response.read_all(kGcsResponseBytesMax);
    Error error = as_refusal(refusal(request, response.status, text.value_or("")), response);
    if (response.status == 401) error.refused = Refused::kLogin;
    co_return std::unexpected(std::move(error));
  }
}

net::Task<WholeAnswer> GcsService::change(GcsRequest request) {
  auto response = co_await ask(std::move(request));
  co_return co_await answer_to_change(std::move(response), kGcsResponseBytesMax);
}

Error GcsService::refusal(const GcsRequest& request, int status, std::string_view text) const {
  // No other text than the service's own message: a page of some proxy may repeat the target, and a session's target is
  // as good as a login.
  const auto said = gcs_json::parse_refusal(text);
  const std::string_view message = said ? trim_end(said->message, ".") : std::string_view();
  const std::string what = fmt::format("{} of {}/{}: HTTP {}{}{:.{}}", http::name_of(request.method), access_.bucket,
                                       request.name, status, message.empty() ? "" : ": ", message, kGcsMessageShown);
  // Of an upload that begins, and of a list, only the bucket can be missing.
  const bool is_about_bucket = request.name.empty() || request.method == http::Method::kPost;
  if (status == 404 && (is_about_bucket || text.contains("bucket does not exist")))
    return {Code::kDenied, what + "; create the bucket, or correct `bucket` or `endpoint`"};
  if (status == 401 && login_ == nullptr) return {Code::kDenied, what + "; set `access_file` to a service account key"};
  if (status == 400 && (message.contains("MD5") || message.contains("md5"))) return {Code::kDigestMismatch, what};
  if (said && said->reason.ends_with("ateLimitExceeded")) return {Code::kOverloaded, what};
  return {gcs_code(status), what};
}

}  // namespace kraken::backend
