#include "src/node/replication/stock_origins.h"

#include <algorithm>

#include "src/api/uber.h"
#include "src/base/text.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/http_service.h"

namespace kraken::replication {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kOriginChunkBytes = 32 << 20;  // stock's own clients send as much
constexpr Duration kDialTimeout = 5s;
constexpr std::size_t kLocationsMax = 16;
constexpr std::size_t kOriginResponseBytesMax = 64 << 10;

/// Another node may do better.
bool may_differ(Code code) {
  return code == Code::kUnavailable || code == Code::kClosed || code == Code::kDeadlineExceeded ||
         code == Code::kOverloaded;
}

}  // namespace

http::ClientRequest to_stock(api::Request request) { return request_of(request.method, std::move(request.target)); }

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
  auto request = to_stock(api::request_for(api::kOrigin.locations, {{"digest", digest.str()}}));
  KR_CO_TRY(auto response, co_await ask(origin, std::move(request)));
  KR_CO_TRY(const auto answer, co_await backend::accepted(std::move(response), origin.host));
  const std::string text = answer.headers.get("Origin-Locations").value_or("");
  std::vector<net::HostPort> all;
  for (const std::string_view address : split(trim_end(text, ","), ',')) {
    KR_CO_TRY(auto one, net::parse_host_port(address));
    all.push_back(std::move(one));
    if (all.size() == kLocationsMax) break;
  }
  if (all.empty()) co_return fail(Code::kProtocol, "{} returned no origin for {}", origin.host, digest);
  co_return all;
}

net::Task<void> StockOrigins::send(net::HostPort origin, std::string name, Digest digest) {
  KR_CO_TRY(const auto size, co_await content_.size(digest));
  if (!size) co_return fail(Code::kPending, "this cluster does not have {}", digest);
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
  const auto download = api::request_for(api::kOrigin.get_blob, {{"ns", name}, {"digest", digest.str()}});
  Result<http::ClientResponse> answer = fail(Code::kNotFound, "no origin has {}", digest);
  for (const net::HostPort& place : places) {
    answer = co_await ask(place, to_stock(download));
    if (answer && answer->status == 202) {
      answer = fail(Code::kUnavailable, "{} is fetching {} from its backend", place.host, digest);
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
  const auto step = [&](const api::Route& route, const char* key, const std::string& value) {
    return to_stock(api::request_for(route, {{"ns", name}, {"digest", digest.str()}, {key, value}}));
  };
  auto begin = step(api::kOrigin.start_upload, "size", std::to_string(size));
  KR_CO_TRY(auto begun, co_await ask(at, std::move(begin)));
  if (begun.status == kIsThere) co_return Result<>();
  KR_CO_TRY(auto session, co_await backend::accepted(std::move(begun), at.host));
  KR_CO_CHECK(co_await session.read_all(kOriginResponseBytesMax));
  const std::string uid(session.headers.first("Location"));
  for (std::uint64_t offset = 0; offset < size;) {
    const std::uint64_t bytes = std::min(kOriginChunkBytes, size - offset);
    KR_CO_TRY(const auto source, co_await content_.open(digest, offset, bytes));
    auto chunk = step(api::kOrigin.patch_upload, "uid", uid);
    chunk.headers = {
        {"Content-Range", fmt::format("{}-{}", offset, offset + bytes)}};  // stock's end is behind the last
    chunk.body = http::BodySource{.read = source, .length = bytes};
    KR_CO_TRY(auto answered, co_await ask(at, std::move(chunk)));
    if (answered.status == kIsThere) co_return Result<>();
    KR_CO_TRY(auto taken, co_await backend::accepted(std::move(answered), at.host));
    KR_CO_CHECK(co_await taken.read_all(kOriginResponseBytesMax));
    offset += bytes;
    bytes_.add(static_cast<double>(bytes));
  }
  KR_CO_TRY(auto ended, co_await ask(at, step(api::kOrigin.commit_upload, "uid", uid)));
  if (ended.status == kIsThere) co_return Result<>();
  KR_CO_TRY(auto done, co_await backend::accepted(std::move(ended), at.host));
  KR_CO_CHECK(co_await done.read_all(kOriginResponseBytesMax));
  co_return Result<>();
}

}  // namespace kraken::replication
