#include "storage/backend/http_files/http_files.h"

#include "src/base/number.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

constexpr std::string_view kPlace = "%s";
constexpr int kNotSatisfiable = 416;

/// The size in "bytes 0-0/1234", or in "bytes */0", which an empty file's answer has.
std::optional<std::uint64_t> size_in(std::string_view content_range) {
  const std::size_t slash = content_range.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  return parse_number<std::uint64_t>(content_range.substr(slash + 1));
}

std::unexpected<Error> http_is_read_only() { return fail(Code::kUnsupported, "the http backend is read-only"); }

}  // namespace

net::Task<http::ClientResponse> HttpFiles::ask(http::Method method, std::string key, std::string range) {
  http::ClientRequest request;
  request.method = method;
  request.host = options_.url.host;
  request.port = options_.url.port;
  if (options_.url.scheme == "https") request.tls = options_.tls;
  request.target = options_.url.target;
  const std::size_t place = request.target.find(kPlace);
  const bool is_in_query = request.target.find('?') < place;
  request.target.replace(place, kPlace.size(), is_in_query ? http::query_escape(key) : http::path_escape(key));
  if (!range.empty()) request.headers.set("Range", std::move(range));
  request.timeout = options_.timeout;
  KR_CO_TRY(auto answer, co_await send_with_retries(client_, request));
  co_return co_await follow(client_, request, std::move(answer), options_.elsewhere);
}

/// Some servers know no HEAD, or say with it that there is nothing: a GET decides.
net::Task<Object> HttpFiles::stat(std::string key) {
  KR_CO_TRY(const auto head, co_await ask(http::Method::kHead, key, ""));
  if (head.status == 200 && head.content_length) co_return Object{.bytes = *head.content_length, .digest = {}};
  KR_CO_TRY(auto first, co_await ask(http::Method::kGet, std::move(key), "bytes=0-0"));
  const auto size = size_in(first.headers.first("Content-Range"));
  if (size && (first.status == 206 || first.status == kNotSatisfiable)) co_return Object{.bytes = *size, .digest = {}};
  KR_CO_TRY(const auto whole, co_await accepted(std::move(first), options_.url.host));
  if (whole.status == 200 && whole.content_length) co_return Object{.bytes = *whole.content_length, .digest = {}};
  co_return fail(Code::kProtocol, "{} did not report the file size", options_.url.host);
}

net::Task<std::unique_ptr<Download>> HttpFiles::open_range(std::string key, std::uint64_t offset,
                                                           std::uint64_t length) {
  KR_CO_TRY(auto answered, co_await ask(http::Method::kGet, std::move(key), range_header(offset, length)));
  KR_CO_TRY(auto response, co_await accepted(std::move(answered), options_.url.host));
  co_return co_await range_of(std::move(response), offset);
}

net::Task<std::unique_ptr<Download>> HttpFiles::open(std::string key, std::uint64_t offset) {
  std::string range = offset == 0 ? "" : fmt::format("bytes={}-", offset);
  KR_CO_TRY(auto answered, co_await ask(http::Method::kGet, std::move(key), std::move(range)));
  KR_CO_TRY(auto response, co_await accepted(std::move(answered), options_.url.host));
  const std::uint64_t skipped = response.status == 206 ? 0 : offset;
  co_return co_await body_of(std::move(response), skipped);
}

net::Task<std::vector<std::string>> HttpFiles::list(std::string, std::size_t) { co_return http_is_read_only(); }
net::Task<void> HttpFiles::write(std::string, File) { co_return http_is_read_only(); }
net::Task<void> HttpFiles::put(std::string, std::string) { co_return http_is_read_only(); }
net::Task<void> HttpFiles::remove(std::string) { co_return http_is_read_only(); }

}  // namespace kraken::backend
