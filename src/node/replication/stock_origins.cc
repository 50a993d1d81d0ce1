#include "src/node/replication/stock_origins.h"

#include <algorithm>

#include "http/url.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"

namespace kraken::remotes {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kChunkBytes = 32 << 20;  // stock's own clients send as much
constexpr Duration kDialTimeout = 5s;
constexpr std::size_t kLocationsMax = 16;
constexpr std::size_t kAnswerBytesMax = 64 << 10;

/// Another node may do better.
bool may_differ(Code code) {
  return code == Code::kUnavailable || code == Code::kClosed || code == Code::kDeadlineExceeded ||
         code == Code::kOverloaded;
}

}  // namespace

net::Task<http::ClientResponse> StockOrigins::ask(net::HostPort at, http::ClientRequest request) {
  request.host = at.host;
  request.port = at.port;
  request.tls = build_index_.tls();
  request.dial_timeout = kDialTimeout;
  request.timeout = 15min;  // of a commit, in which stock copies the blob to its other origins
  KR_CO_CHECK(co_await backend::restrict_egress(client_, build_index_.host(), request));
  co_return co_await client_.send(std::move(request));
}

net::Task<std::vector<net::HostPort>> StockOrigins::locations(net::HostPort origin, Digest digest) {
  auto request = request_of(http::Method::kGet, fmt::format("/blobs/{}/locations", digest.str()));
  KR_CO_TRY(auto response, co_await ask(origin, std::move(request)));
  KR_CO_TRY(const auto answer, co_await backend::accepted(std::move(response), origin.host));
  const std::string text = answer.headers.get("Origin-Locations").value_or("");
  std::vector<net::HostPort> all;
  for (std::size_t at = 0; at < text.size() && all.size() < kLocationsMax;) {
    const std::size_t end = std::min(text.find(',', at), text.size());
    KR_CO_TRY(auto one, net::parse_host_port(std::string_view(text).substr(at, end - at)));
    all.push_back(std::move(one));
    at = end + 1;
  }
  if (all.empty()) co_return fail(Code::kProtocol, "{} returned no origin for {}", origin.host, digest.str());
  co_return all;
}

net::Task<void> StockOrigins::send(net::HostPort origin, std::string name, Digest digest) {
  KR_CO_TRY(const auto size, co_await content_.size(digest));
  if (!size) co_return fail(Code::kPending, "this cluster does not have {}", digest.str());
  KR_CO_TRY(const auto places, co_await locations(std::move(origin), digest));
  Result<> sent;
  for (const net::HostPort& place : places) {
    sent = co_await send_to(place, name, digest, *size);
    if (sent || !may_differ(sent.error().code)) break;
  }
  co_return sent;
}

net::Task<std::unique_ptr<backend::Download>> StockOrigins::open(net::HostPort origin, std::string name, Digest digest,
                                                                 std::uint64_t offset) {
  KR_CO_TRY(const auto places, co_await locations(std::move(origin), digest));
  const std::string target = fmt::format("/namespace/{}/blobs/{}", http::path_escape(name), digest.str());
  Result<http::ClientResponse> answer = fail(Code::kNotFound, "no origin has {}", digest.str());
  for (const net::HostPort& place : places) {
    answer = co_await ask(place, request_of(http::Method::kGet, target));
    if (answer && answer->status == 202) {
      answer = fail(Code::kUnavailable, "{} is fetching {} from its backend", place.host, digest.str());
    } else if (answer) {
      answer = co_await backend::accepted(*std::move(answer), place.host);
    }
    if (answer) co_return co_await backend::body_of(*std::move(answer), offset);
    if (!may_differ(answer.error().code)) break;
  }
  co_return std::unexpected(std::move(answer).error());
}

net::Task<void> StockOrigins::send_to(net::HostPort at, std::string name, Digest digest, std::uint64_t size) {
  constexpr int kIsThere = 409;  // at any step: somebody else was quicker
  std::string target = fmt::format("/namespace/{}/blobs/{}/uploads", http::path_escape(name), digest.str());
  auto begin = request_of(http::Method::kPost, fmt::format("{}?size={}", target, size));
  KR_CO_TRY(auto begun, co_await ask(at, std::move(begin)));
  if (begun.status == kIsThere) co_return Result<>();
  KR_CO_TRY(auto session, co_await backend::accepted(std::move(begun), at.host));
  KR_CO_CHECK(co_await session.read_all(kAnswerBytesMax));
  target += fmt::format("/{}", session.headers.first("Location"));
  for (std::uint64_t offset = 0; offset < size;) {
    const std::uint64_t bytes = std::min(kChunkBytes, size - offset);
    KR_CO_TRY(const auto source, co_await content_.open(digest, offset, bytes));
    auto chunk = request_of(http::Method::kPatch, target);
    chunk.headers = {
        {"Content-Range", fmt::format("{}-{}", offset, offset + bytes)}};  // stock's end is behind the last
    chunk.body = http::BodySource{.read = source, .length = bytes};
    KR_CO_TRY(auto answered, co_await ask(at, std::move(chunk)));
    if (answered.status == kIsThere) co_return Result<>();
    KR_CO_TRY(auto taken, co_await backend::accepted(std::move(answered), at.host));
    KR_CO_CHECK(co_await taken.read_all(kAnswerBytesMax));
    offset += bytes;
    bytes_.add(static_cast<double>(bytes));
  }
  KR_CO_TRY(auto ended, co_await ask(at, request_of(http::Method::kPut, target)));
  if (ended.status == kIsThere) co_return Result<>();
  KR_CO_TRY(auto done, co_await backend::accepted(std::move(ended), at.host));
  KR_CO_CHECK(co_await done.read_all(kAnswerBytesMax));
  co_return Result<>();
}

}  // namespace kraken::remotes
