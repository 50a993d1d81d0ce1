#include "storage/backend/registry/upload_session.h"

#include "config/host.h"
#include "src/base/number.h"
#include "src/core/manifest.h"

namespace kraken::backend {
namespace {

/// "0-1023" stands for 1024 bytes. Some registries describe an empty session as "0-0".
std::uint64_t bytes_in(std::string_view range) {
  const std::size_t dash = range.find('-');
  if (dash == std::string_view::npos) return 0;
  const std::uint64_t last = parse_number<std::uint64_t>(range.substr(dash + 1)).value_or(0);
  return last == 0 ? 0 : last + 1;
}

std::string chunk_range(std::uint64_t offset, std::uint64_t bytes) {
  return fmt::format("{}-{}", offset, offset + bytes - 1);
}

}  // namespace

net::Task<> UploadSession::start(DigestName name) {
  auto post = request(http::Method::kPost, name.is_sha512() ? "digest-algorithm=sha512" : "");
  KR_CO_TRY(const auto response, co_await call(std::move(post)));
  co_return follow_location(response);
}

net::Task<bool> UploadSession::mount(DigestName name, std::string from) {
  return store_or_start(request(http::Method::kPost, fmt::format("mount={}&from={}", name, http::query_escape(from))));
}

net::Task<bool> UploadSession::start_with(DigestName name, http::BodySource whole) {
  auto post = request(http::Method::kPost, "digest=" + http::query_escape(name.str()));
  post.headers.set("Content-Type", "application/octet-stream");
  post.body = std::move(whole);
  return store_or_start(std::move(post));
}

net::Task<bool> UploadSession::store_or_start(http::ClientRequest post) {
  KR_CO_TRY(const auto response, co_await call(std::move(post)));
  if (response.status == 201) co_return true;
  KR_CO_CHECK(follow_location(response));
  co_return false;
}

net::Task<> UploadSession::refresh() {
  KR_CO_TRY(const auto response, co_await call(request(http::Method::kGet)));
  offset_ = bytes_in(response.headers.first("Range"));
  co_return response.headers.has("Location") ? follow_location(response) : Result<>();
}

net::Task<> UploadSession::append(http::BodySource chunk) {
  const std::uint64_t bytes = *chunk.length;
  auto patch = request(http::Method::kPatch);
  patch.headers.set("Content-Type", "application/octet-stream");
  patch.headers.set("Content-Range", chunk_range(offset_, bytes));
  patch.body = std::move(chunk);
  KR_CO_TRY(const auto response, co_await call(std::move(patch)));
  KR_CO_CHECK(follow_location(response));
  offset_ += bytes;
  co_return Result<>();
}

net::Task<> UploadSession::finish(DigestName name, http::BodySource rest) {
  const std::uint64_t bytes = *rest.length;
  return commit(std::move(name), std::move(rest), bytes);
}

net::Task<> UploadSession::finish(DigestName name, std::string rest) {
  const std::uint64_t bytes = rest.size();
  return commit(std::move(name), std::move(rest), bytes);
}

net::Task<> UploadSession::commit(DigestName name, decltype(http::ClientRequest::body) rest, std::uint64_t bytes) {
  auto put = request(http::Method::kPut, "digest=" + http::query_escape(name.str()));
  put.headers.set("Content-Type", "application/octet-stream");
  if (offset_ > 0 && bytes > 0) put.headers.set("Content-Range", chunk_range(offset_, bytes));
  put.body = std::move(rest);
  put.timeout = std::chrono::minutes(15);  // Some registries hash the blob only now.
  KR_CO_CHECK(co_await call(std::move(put)));
  co_return Result<>();
}

net::Task<> UploadSession::cancel() {
  KR_CO_CHECK(co_await call(request(http::Method::kDelete)));
  co_return Result<>();
}

http::ClientRequest UploadSession::request(http::Method method, std::string_view query) const {
  http::ClientRequest out;
  out.method = method;
  out.target = location_;
  if (!query.empty()) out.target += fmt::format("{}{}", location_.contains('?') ? '&' : '?', query);
  return out;
}

net::Task<http::ClientResponse> UploadSession::call(http::ClientRequest request) {
  KR_CO_TRY(auto response, co_await send_(std::move(request)));
  KR_CO_CHECK(co_await response.read_all(kManifestBytesMax));
  co_return std::move(response);
}

Result<> UploadSession::follow_location(const http::ClientResponse& response) {
  KR_TRY(const http::Url base, http::resolve(registry_, location_));
  const std::string_view location = response.headers.first("Location");
  const auto url = http::resolve(base, location);
  if (!url || location.empty())
    return fail(Code::kProtocol, "{} started an upload without a valid Location header", registry_.host);
  location_ = fmt::format("{}://{}{}", url->scheme, config::host_with_port(url->host, url->port), url->target);
  return {};
}

}  // namespace kraken::backend
