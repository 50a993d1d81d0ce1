#include "storage/backend/http_service.h"

#include <algorithm>
#include <vector>

#include "http/errors.h"
#include "src/base/backoff.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/base/time_text.h"
#include "storage/backend/pauses.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kErrorBytesMax = 64 << 10;
constexpr std::size_t kErrorShown = 200;
constexpr std::size_t kSkipBytes = 256 << 10;
constexpr Backoff kRequestBackoff{200ms, 10s};

Code meaning_of(int status) {
  switch (status) {
    case 404:
    case 410:
      return Code::kNotFound;
    case 401:
    case 403:
    case 407:
    case 507:
      return Code::kDenied;
    case 413:
      return Code::kTooLarge;
    case 405:
    case 501:
      return Code::kUnsupported;
    case 429:
      return Code::kOverloaded;
    case 408:
    case 425:
      return Code::kUnavailable;
    default:
      return status >= 500 ? Code::kUnavailable : Code::kInvalidArgument;
  }
}

bool is_transient(const Result<http::ClientResponse>& response) {
  if (!response) return response.error().code == Code::kClosed;
  constexpr int kStatuses[] = {408, 425, 500, 502, 503, 504};
  return std::ranges::contains(kStatuses, response->status) && !response->headers.has("Retry-After");
}

/// From Retry-After, or after a 429 from one of the drafts of RateLimit. 0: the response does not say.
std::uint32_t seconds_to_wait(const http::ClientResponse& response) {
  const std::string text(response.headers.first("Retry-After"));
  if (const auto date = parse_time(text, TimeForm::kHttp))
    return static_cast<std::uint32_t>(
        std::clamp<std::int64_t>((*date - system_clock().wall()) / 1s + 1, 0, UINT32_MAX));
  if (!text.empty() || response.status != 429) return http::leading_number(text);
  std::string limits = ";" + response.headers.get("RateLimit").value_or("");
  std::erase(limits, ' ');
  const std::size_t exhausted = limits.contains(";r=0") ? limits.rfind(',', limits.find(";r=0")) + 1 : 0;
  for (const std::string_view name : {";t=", "reset="})
    if (const std::size_t at = limits.find(name, exhausted); at != std::string::npos)
      return http::leading_number(limits.substr(at + name.size()));
  // Some servers send a Unix time here.
  const std::int64_t reset = http::leading_number(response.headers.first("RateLimit-Reset"));
  const std::int64_t now = std::chrono::system_clock::to_time_t(system_clock().wall());
  return static_cast<std::uint32_t>(reset > now / 2 ? std::max<std::int64_t>(reset - now, 0) : reset);
}

/// "bytes FIRST-LAST/TOTAL". An unknown total counts as the end of the range.
bool parse_content_range(std::string_view text, std::uint64_t& first, std::uint64_t& last, std::uint64_t& total) {
  const auto read_after = [text](char mark, std::uint64_t& number) {
    const std::size_t at = text.find(mark);
    if (at == std::string_view::npos) return false;
    const auto parsed = parse_number<std::uint64_t>(leading_digits(text.substr(at + 1)));
    number = parsed.value_or(0);
    return parsed.has_value();
  };
  if (!read_after(' ', first) || !read_after('-', last) || first > last || last == UINT64_MAX) return false;
  if (!read_after('/', total)) total = last + 1;
  return last < total;
}

class HttpDownload final : public Download {
 public:
  HttpDownload(http::ClientResponse response, std::uint64_t skipped) : response_(std::move(response)) {
    if (response_.content_length && *response_.content_length >= skipped) bytes = *response_.content_length - skipped;
    std::uint64_t first = 0, last = 0, total = 0;
    if (response_.status != 206 || !parse_content_range(response_.headers.first("Content-Range"), first, last, total))
      return;
    bytes = last + 1 - first - std::min(skipped, last + 1 - first);
    bytes_after = total - (last + 1);
  }
  net::Task<std::size_t> read(std::span<char> into) override { return response_.read(into); }

 private:
  http::ClientResponse response_;
};

}  // namespace

Error as_refusal(Error error, const http::ClientResponse& response) {
  const bool is_server_error = response.status >= 500 && error.retryable();
  if (!is_server_error && error.code != Code::kDenied && error.code != Code::kOverloaded) return error;
  error.refused = error.code == Code::kOverloaded && !is_server_error ? Refused::kRate : Refused::kObject;
  error.retry_after_s = seconds_to_wait(response);
  return error;
}

net::Task<http::ClientResponse> accepted(http::ClientResponse response, std::string host) {
  if (response.status / 100 == 2) co_return std::move(response);
  const auto text = co_await response.read_all(kErrorBytesMax);
  const std::string_view said =
      text ? trim_end(std::string_view(*text).substr(0, kErrorShown), "\r\n") : std::string_view();
  std::string detail = fmt::format("{} returned HTTP {}{}{}", host, response.status, said.empty() ? "" : ": ", said);
  // Another Kraken cluster adds a warning to a 404 that it could not confirm.
  const bool is_unsure = response.status == 404 && response.headers.first("Warning").contains(" kraken ");
  co_return std::unexpected(
      as_refusal({is_unsure ? Code::kUnavailable : meaning_of(response.status), std::move(detail)}, response));
}

net::Task<std::unique_ptr<Download>> body_of(http::ClientResponse response, std::uint64_t skipped) {
  auto download = std::make_unique<HttpDownload>(std::move(response), skipped);
  std::vector<char> dropped(std::min<std::uint64_t>(skipped, kSkipBytes));
  while (skipped > 0) {
    const std::span<char> into = std::span(dropped).first(std::min<std::uint64_t>(skipped, dropped.size()));
    KR_CO_TRY(const std::size_t got, co_await download->read(into));
    if (got == 0) co_return fail(Code::kClosed, "the object ended {} bytes before the offset", skipped);
    skipped -= got;
  }
  co_return download;
}

std::string range_header(std::uint64_t offset, std::uint64_t length) {
  return fmt::format("bytes={}-{}", offset, offset + length - 1);
}

net::Task<std::unique_ptr<Download>> range_of(http::ClientResponse response, std::uint64_t offset) {
  const std::string_view range = response.headers.first("Content-Range");
  if (response.status != 206 || !(range.empty() || range.starts_with(fmt::format("bytes {}-", offset))))
    co_return fail(Code::kUnsupported, "the backend ignores ranges");
  co_return co_await body_of(std::move(response), 0);
}

net::Task<WholeAnswer> answer_to_change(Result<http::ClientResponse> response, std::size_t bytes_max) {
  if (!response) co_return std::unexpected(of_change(std::move(response).error()));
  auto text = co_await response->read_all(bytes_max);
  if (!text) co_return std::unexpected(of_change(std::move(text).error()));
  co_return WholeAnswer{.status = response->status, .headers = response->headers, .text = *std::move(text)};
}

bool may_pass(const Error& error) { return error.retryable() || error.code == Code::kOutcomeUnknown; }

net::Task<void> wait_after(int tries) {
  return net::sleep_for(kRequestBackoff.delay(static_cast<std::uint32_t>(tries)));
}

net::Task<void> discard_body(http::ClientResponse& response) {
  const auto body = co_await response.read_all(kErrorBytesMax);
  if (!body && body.error().code == Code::kCancelled) co_return std::unexpected(body.error());
  co_return Result<>();
}

net::Task<http::ClientResponse> send_with_retries(http::Client& client, http::ClientRequest request) {
  if (request.method == http::Method::kGet || request.method == http::Method::kHead) {
    for (int tries = 1; tries < Pauses::kAttemptsMax; ++tries) {
      if (auto response = co_await client.send(request); !is_transient(response)) co_return response;
      KR_CO_CHECK(co_await net::sleep_for(kRequestBackoff.delay(static_cast<std::uint32_t>(tries)) / 4));
    }
  }
  co_return co_await client.send(std::move(request));
}

net::Task<http::ClientResponse> HttpService::ask(http::ClientRequest request, bool retries) const {
  request.host = address_.host;
  request.port = address_.port;
  // Times are for silence, never for length: a blob may take an hour.
  request.dial_timeout = 2s;
  request.timeout = 30s;
  request.idle_timeout = 30s;
  auto sending = retries ? send_with_retries(client_, request) : client_.send(request);
  KR_CO_TRY(auto response, co_await std::move(sending));
  co_return co_await accepted(std::move(response), address_.host);
}

net::Task<void> HttpService::change(http::ClientRequest request) const {
  auto response = co_await ask(std::move(request));
  if (response) {
    KR_CO_CHECK(co_await response->read_all(kErrorBytesMax));
    co_return Result<>();
  }
  co_return std::unexpected(of_change(std::move(response).error()));
}

net::Task<std::unique_ptr<Download>> HttpService::download(http::ClientRequest request, std::uint64_t skipped) const {
  KR_CO_TRY(auto response, co_await ask(std::move(request)));
  co_return co_await body_of(std::move(response), skipped);
}

}  // namespace kraken::backend
