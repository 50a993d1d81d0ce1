#include "storage/backend/hdfs/hdfs_service.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>

#include "src/net/file_pool.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kHdfsResponseBytesMax = 8 << 20;
constexpr std::size_t kHdfsRefusalBytesMax = 64 << 10;
constexpr int kDataNodesMax = 3;  // that are tried for one file
constexpr Duration kHdfsDialTimeout = 2s;
constexpr Duration kFirstTimeout = 5s;  // of a read, before the other NameNodes are tried

struct HdfsException {
  std::string_view exception;
  Code code;
};
constexpr HdfsException kHdfsExceptions[] = {
    {"FileNotFoundException", Code::kNotFound},
    {"AccessControlException", Code::kDenied},
    {"AuthorizationException", Code::kDenied},
    {"SecurityException", Code::kDenied},
    {"InvalidToken", Code::kDenied},
    {"NSQuotaExceededException", Code::kDenied},
    {"DSQuotaExceededException", Code::kDenied},
    {"QuotaByStorageTypeExceededException", Code::kDenied},
    {"PathIsNotEmptyDirectoryException", Code::kConflict},
};

/// The token of a request may stand in the answer's words.
std::string without_token(std::string text, std::string_view target) {
  constexpr std::string_view kHidden = "***";
  for (const auto& [key, value] : http::parse_query(target.substr(target.find('?') + 1))) {
    if (key != "delegation" || value.empty()) continue;
    for (auto at = text.find(value); at != std::string::npos; at = text.find(value, at + kHidden.size()))
      text.replace(at, value.size(), kHidden);
  }
  return text;
}

Error refusal(const http::ClientRequest& request, int status, std::string_view text) {
  const std::string from = fmt::format("{}:{} returned HTTP {}", request.host, request.port, status);
  if (status == 429) return {Code::kOverloaded, from};
  const auto said = hdfs_json::parse_refusal(text);
  if (!said) {
    if (status == 401)
      return {
          Code::kDenied,
          from + "; authentication is required: set `delegation_token` to a token file (Kerberos is not supported)"};
    // Every port of Hadoop answers so to what it does not know, that of a NameNode's own protocol too.
    if (status == 404)
      return {Code::kDenied,
              from + " and does not appear to be WebHDFS; use the NameNode's HTTP port (default 9870) in `namenodes`"};
    return {status >= 500 ? Code::kUnavailable : Code::kDenied, from};
  }
  const std::string what =
      fmt::format("{} {}: {:.{}}", from, said->exception, without_token(said->message, request.target), kMessageShown);
  const auto* const meaning = std::ranges::find(kHdfsExceptions, said->exception, &HdfsException::exception);
  if (meaning != std::end(kHdfsExceptions)) return {meaning->code, what};
  // What is left of 403 passes: another NameNode is active, this one starts, or too few DataNodes have room.
  return {status == 400 ? Code::kInvalidArgument : status == 401 ? Code::kDenied : Code::kUnavailable, what};
}

std::string hdfs_target(const HdfsRequest& request, const std::string& username, const std::string& token) {
  std::string target = fmt::format("/webhdfs/v1{}?op={}", http::segments_escape(request.path), request.operation);
  // Beside a token a name would have to be the token's own.
  if (!token.empty()) {
    target += "&delegation=" + http::query_escape(token);
  } else if (!username.empty()) {
    target += "&user.name=" + http::query_escape(username);
  }
  for (const auto& [key, value] : request.query) target += fmt::format("&{}={}", key, http::query_escape(value));
  return target;
}

http::ClientRequest request_to(std::string host, std::uint16_t port, http::Method method, std::string target) {
  http::ClientRequest request;
  request.method = method;
  request.host = std::move(host);
  request.port = port;
  request.target = std::move(target);
  // The first is wanted where browsers are kept from sending forged requests, the second by HttpFS.
  request.headers = {{"X-XSRF-HEADER", "kraken"}, {"Content-Type", "application/octet-stream"}};
  // Times are for silence, never for length: a blob may take an hour.
  request.dial_timeout = kHdfsDialTimeout;
  request.timeout = 30s;
  request.idle_timeout = 30s;
  return request;
}

/// Whether another NameNode may do what this one did not.
bool may_be_elsewhere(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded || error.code == Code::kClosed;
}

}  // namespace

net::Task<std::string> HdfsService::token() {
  if (access_.token_file.empty()) co_return "";
  auto text = co_await read_secret(files_, access_.token_file);
  if (!text) co_return std::unexpected(std::move(text).error().within("`delegation_token`"));
  co_return text;
}

net::Task<http::ClientResponse> HdfsService::send(http::ClientRequest request) {
  KR_CO_TRY(auto response, co_await client_.send(request));
  if (response.status / 100 == 2 || response.status == 307) co_return response;
  const auto text = co_await response.read_all(kHdfsRefusalBytesMax);
  Error error = as_refusal(refusal(request, response.status, text.value_or("")), response);
  if (response.status == 401) error.refused = Refused::kLogin;
  co_return std::unexpected(std::move(error));
}

/// The one that worked last is asked first.
net::Task<http::ClientResponse> HdfsService::ask_namenode(HdfsRequest request) {
  KR_CO_TRY(const std::string token, co_await this->token());
  const std::string target = hdfs_target(request, access_.username, token);
  const std::size_t count = access_.namenodes.size();
  std::vector<std::size_t> order;
  for (std::size_t next = active_; order.size() < count; ++next) order.push_back(next % count);
  Code code = Code::kUnavailable;
  std::vector<std::string> said;
  for (std::size_t i = 0; i < order.size(); ++i) {
    const std::size_t index = order[i];
    const net::HostPort& namenode = access_.namenodes[index];
    auto asking = request_to(namenode.host, namenode.port, request.method, target);
    asking.tls = access_.tls;
    const bool is_hurried = count > 1 && i < count && request.method == http::Method::kGet;
    if (is_hurried) asking.timeout = kFirstTimeout;
    const MonotonicTime began = system_clock().monotonic();
    auto answer = co_await send(std::move(asking));
    if (answer || answer.error().code == Code::kNotFound) {
      active_ = index;
      co_return answer;
    }
    if (std::size_t silent = index; was_silent(answer.error(), system_clock().monotonic() - began))
      active_.compare_exchange_strong(silent, (index + 1) % count);
    if (!may_be_elsewhere(answer.error())) co_return answer;
    if (is_hurried && answer.error().code == Code::kDeadlineExceeded) order.push_back(index);  // it may only be slow
    // That a request may have been carried out counts more than that the others could not.
    if (answer.error().code != Code::kUnavailable) code = answer.error().code;
    said.push_back(std::move(answer).error().detail);
  }
  co_return fail(code, "{}", fmt::join(said, "; "));
}

net::Task<std::string> HdfsService::ask(HdfsRequest request) {
  const bool is_change = request.method != http::Method::kGet;
  auto response = co_await ask_namenode(std::move(request));
  if (is_change) {
    KR_CO_TRY(auto answer, co_await answer_to_change(std::move(response), kHdfsResponseBytesMax));
    co_return std::move(answer.text);
  }
  if (!response) co_return std::unexpected(std::move(response).error());
  co_return co_await response->read_all(kHdfsResponseBytesMax);
}

net::Task<hdfs_json::Status> HdfsService::status(std::string path) {
  KR_CO_TRY(const std::string text, co_await ask({.operation = "GETFILESTATUS", .path = std::move(path)}));
  co_return hdfs_json::parse_status(text);
}

net::Task<hdfs_json::Listing> HdfsService::listing(std::string path, std::string after) {
  // The REST guide writes startAfter, which Hadoop 3.5 ignores.
  auto text = co_await ask({.operation = "LISTSTATUS_BATCH", .path = path, .query = {{"startafter", after}}});
  // Old servers do not know this. There a folder comes whole.
  if (!text && text.error().code == Code::kInvalidArgument)
    text = co_await ask({.operation = "LISTSTATUS", .path = std::move(path)});
  if (!text && text.error().code == Code::kNotFound) co_return hdfs_json::Listing();
  if (!text) co_return std::unexpected(std::move(text).error());
  KR_CO_TRY(hdfs_json::Listing listing, hdfs_json::parse_listing(*text));
  // A file is listed too, as one entry without a name.
  std::erase_if(listing.entries, [&](const hdfs_json::Status& entry) { return entry.name <= after; });
  co_return listing;
}

net::Task<http::ClientResponse> HdfsService::transfer(HdfsRequest request, Body body) {
  for (int tries = 1;; ++tries) {
    KR_CO_TRY(auto redirect, co_await ask_namenode(request));
    if (redirect.status != 307) co_return redirect;  // HttpFS sends a file itself
    auto answer = co_await ask_datanode(std::move(redirect), request.method, body);
    // A DataNode that has died is named for ten minutes more, and one that lost its copy answers 400.
    const bool may_other_do =
        !answer && (answer.error().code == Code::kUnavailable || answer.error().code == Code::kInvalidArgument);
    if (!may_other_do || tries == kDataNodesMax) co_return answer;
    KR_CO_CHECK(co_await status("/"));  // it may have been sent by a NameNode that is no longer active
  }
}

net::Task<http::ClientResponse> HdfsService::ask_datanode(http::ClientResponse redirect, http::Method method,
                                                          Body body) {
  const std::string& namenode = access_.namenodes[active_].host;
  auto url = http::parse_url(redirect.headers.first("Location"));
  // The text stays unsaid: there is a token in it.
  if (!url) co_return fail(Code::kProtocol, "{} did not redirect to a DataNode", namenode);
  if (url->scheme != (access_.tls == nullptr ? "http" : "https"))
    co_return fail(Code::kDenied, "{} redirected to DataNode {} over {}, which does not match the `https` setting",
                   namenode, url->host, url->scheme);
  auto asking = request_to(url->host, url->port, method, std::move(url->target));
  asking.tls = access_.tls;
  KR_CO_CHECK(co_await restrict_egress(client_, namenode, asking, access_.allowed));
  asking.body = std::move(body);
  co_return co_await send(std::move(asking));
}

}  // namespace kraken::backend
