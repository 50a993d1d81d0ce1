#include "src/node/blobs/http_peers.h"

#include <charconv>
#include <nlohmann/json.hpp>

#include "http/errors.h"
#include "http/url.h"
#include "src/node/blobs/endpoints.h"
#include "src/node/blobs/forward.h"
#include "src/node/blobs/receiving/spans.h"
#include "src/node/blobs/receiving/uploads.h"

namespace kraken::blobs {
namespace {

constexpr Duration kDownFor = std::chrono::seconds(1);
constexpr Duration kPlaceTimeout = std::chrono::minutes(2);  // a sync of what is left of a large file
constexpr Duration kIdleTimeout = std::chrono::minutes(2);   // of a disk that is behind
constexpr Duration kFetchTimeout = std::chrono::seconds(40);

class ResponseSource final : public content::Source {
 public:
  ResponseSource(http::ClientResponse response, std::uint64_t size, http::Range range) : Source(size, range), response_(std::move(response)) {}
  net::Task<content::Slice> next(std::span<char> buffer) override {
    if (rest_.length == 0) co_return content::Slice{};
    KR_CO_TRY(const std::size_t got, co_await response_.read(buffer.first(std::min(buffer.size(), rest_.length))));
    if (got == 0) co_return fail(Code::kClosed, "the other node's response ended {} bytes early", rest_.length);
    co_return advance({.bytes = got});
  }

 private:
  http::ClientResponse response_;
};

Result<StoreId> store_of(const http::ClientResponse& response) {
  return StoreId::parse(response.headers.first(kStoreHeader));
}

std::string blob_target(const Digest& digest) { return "/internal/v1/blobs/" + digest.str(); }

}  // namespace

HttpPeers::HttpPeers(http::Client& client, ring::Addresses addresses)
    : client_(client), addresses_(std::move(addresses)) {}

net::Task<http::ClientResponse> HttpPeers::ask(std::string label, Ask ask) {
  const std::optional<Address> found = addresses_(label);
  if (!found) co_return fail(Code::kUnavailable, "node {} is not in the ring", label);
  if (!ask.probe) {
    const std::scoped_lock lock(mutex_);
    const auto down = down_until_.find(label);
    if (down != down_until_.end() && system_clock().monotonic() < down->second) {
      co_return fail(Code::kUnavailable, "node {} ({}:{}) was unreachable on a recent attempt", label, found->host,
                     found->port);
    }
  }
  const bool probe = ask.probe;
  http::ClientRequest request;
  request.method = ask.method;
  request.host = found->host;
  request.port = found->port;
  request.target = found->by_way ? passed_on(label, ask.target) : std::move(ask.target);
  request.headers = std::move(ask.headers);
  request.timeout = ask.timeout;
  request.idle_timeout = kIdleTimeout;
  if (ask.body.is_fetched) request.headers.add(std::string(kFetchedHeader), "1");
  if (ask.body.midstates) {
    request.headers.add(std::string(kMidstatesHeader), "1");
    if (ask.body.bytes) request.headers.add(std::string(kBlobBytesHeader), std::to_string(*ask.body.bytes));
    request.body = with_midstates(std::move(ask.body));
  } else if (ask.body.grown) {
    request.body = http::GrowingFile{.fd = ask.body.fd, .length = std::move(ask.body.grown)};
  } else if (ask.body.fd >= 0) {
    request.body = http::FileBody{.fd = ask.body.fd, .offset = 0, .length = ask.body.bytes.value_or(0)};
  }
  auto sent = co_await client_.send(std::move(request));
  {
    const std::scoped_lock lock(mutex_);
    if (sent) down_until_.erase(label);
    if (!sent && !probe && sent.error().code == Code::kUnavailable) down_until_[label] = system_clock().monotonic() + kDownFor;
  }
  if (!sent) co_return std::unexpected(std::move(sent).error());
  http::ClientResponse response = *std::move(sent);
  if (response.status / 100 == 2 && response.status != 202) co_return response;
  auto text = co_await response.read_all(64 * 1024);
  Error error = http::with_refusal(http::error_from(response.status, text ? *text : std::string(), "node " + label), response.headers);
  const std::string_view code = response.headers.first(kCodeHeader);
  if (found->by_way && response.status == 404 && code.empty())
    co_return fail(Code::kUnavailable, "node {} is unreachable from this node, and {} does not relay requests to it", label, found->host);
  unsigned number = 0;
  if (std::from_chars(code.data(), code.data() + code.size(), number).ec == std::errc() && number <= 255) {
    error.code = static_cast<Code>(number);
  }
  // That node does not accept this one, which is not the client's fault.
  if (code.empty() && (response.status == 401 || response.status == 403)) error = {Code::kUnavailable, error.detail};
  // It is that node that stops: to whoever asked, kCancelled means that he does.
  if (error.code == Code::kCancelled) error.code = Code::kUnavailable;
  co_return std::unexpected(std::move(error));
}

net::Task<StoreId> HttpPeers::ask_store(std::string label, Ask what) {
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  auto store = store_of(response);
  auto rest = co_await response.read_all(64 * 1024);
  if (!rest) co_return std::unexpected(std::move(rest).error());
  co_return store;
}

net::Task<StoreId> HttpPeers::store_id(std::string label) {
  KR_CO_TRY(const Seen seen, co_await look(std::move(label)));
  co_return seen.store;
}

net::Task<HttpPeers::Seen> HttpPeers::look(std::string label) {
  Ask what{.target = "/internal/v1/store", .timeout = std::chrono::seconds(3), .probe = true};
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  KR_CO_TRY(const StoreId store, store_of(response));
  const bool evicts = response.headers.has(kEvictsHeader);
  KR_CO_CHECK(co_await response.read_all(64 * 1024));
  co_return Seen{.store = store, .evicts = evicts};
}

net::Task<std::string> HttpPeers::zone(std::string label) {
  Ask what{.target = "/internal/peercontext", .timeout = std::chrono::seconds(3), .probe = true};
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  KR_CO_TRY(const std::string body, co_await response.read_all(64 * 1024));
  auto context = nlohmann::json::parse(body, nullptr, false);
  if (!context.is_object() || !context["zone"].is_string()) co_return fail(Code::kProtocol, "the peer context has no zone");
  co_return context["zone"].get<std::string>();
}

net::Task<bool> HttpPeers::has_room(std::string label) {
  Ask what{.target = "/internal/v1/store", .timeout = std::chrono::seconds(3), .probe = true};
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  const bool full = response.headers.has(kFullHeader);
  KR_CO_CHECK(co_await response.read_all(64 * 1024));
  co_return !full;
}

net::Task<Held> HttpPeers::have(std::string label, Digest digest) {
  Ask what{.method = http::Method::kHead, .target = blob_target(digest), .timeout = std::chrono::seconds(3)};
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  KR_CO_TRY(const StoreId store, store_of(response));
  co_return Held{.store = store, .bytes = response.content_length.value_or(0)};
}

net::Task<void> HttpPeers::stage(std::string label, std::string transfer, std::optional<Digest> digest, Body body) {
  Ask what{.method = http::Method::kPut, .target = "/internal/v1/transfers/" + transfer + (digest ? "?digest=" + digest->str() : ""),
           .body = std::move(body), .timeout = kPlaceTimeout};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<StoreId> HttpPeers::place(std::string label, std::string transfer, Digest digest) {
  Ask what{.method = http::Method::kPost,
           .target = fmt::format("/internal/v1/transfers/{}/place?digest={}", transfer, digest.str()),
           .timeout = kPlaceTimeout};
  auto store = co_await ask_store(std::move(label), std::move(what));
  co_return store;
}

net::Task<StoreId> HttpPeers::put(std::string label, std::string transfer, Digest digest, Body body) {
  Ask what{.method = http::Method::kPut, .target = fmt::format("{}?transfer={}", blob_target(digest), transfer),
           .body = std::move(body), .timeout = kPlaceTimeout};
  auto store = co_await ask_store(std::move(label), std::move(what));
  co_return store;
}

net::Task<void> HttpPeers::discard(std::string label, std::string transfer) {
  Ask what{.method = http::Method::kDelete, .target = "/internal/v1/transfers/" + transfer};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<content::SourcePtr> HttpPeers::open(std::string label, Digest digest, std::uint64_t size, http::Range range) {
  Ask what{.target = fmt::format("{}?offset={}&length={}", blob_target(digest), range.offset, range.length),
           .timeout = std::chrono::seconds(30)};
  KR_CO_TRY(auto response, co_await ask(label, std::move(what)));
  if (response.content_length != range.length) {
    co_return fail(Code::kCorrupt, "node {} reports a different size for blob {}", label, digest.str());
  }
  co_return std::make_unique<ResponseSource>(std::move(response), size, range);
}

net::Task<void> HttpPeers::fetch(std::string label, Digest digest) {
  Ask what{.method = http::Method::kPost, .target = blob_target(digest) + "/fetch", .timeout = kFetchTimeout};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<void> HttpPeers::let_go(std::string label, Digest digest, std::uint64_t epoch) {
  Ask what{.method = http::Method::kPost, .target = fmt::format("{}/let_go?epoch={}", blob_target(digest), epoch),
           .timeout = std::chrono::seconds(30)};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<void> HttpPeers::write_back(std::string label, Digest digest, std::string place) {
  Ask what{.method = http::Method::kPost, .target = fmt::format("{}/write_back?place={}", blob_target(digest), http::query_escape(place)),
           .timeout = kFetchTimeout};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<void> HttpPeers::refresh(std::string label, std::string name, Digest digest, Duration patience) {
  Ask what{.method = http::Method::kPost,
           .target = fmt::format("{}/refresh?namespace={}&patience_ms={}", blob_target(digest), http::query_escape(name),
                                 patience / std::chrono::milliseconds(1)),
           .timeout = kFetchTimeout};
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

net::Task<content::SourcePtr> HttpPeers::open_coming(std::string label, std::string name, Digest digest, std::uint64_t offset,
                                                     std::optional<std::uint64_t> length) {
  Ask what{.target = fmt::format("{}/coming?namespace={}&offset={}", blob_target(digest), http::query_escape(name), offset),
           .timeout = kFetchTimeout};
  if (length) what.target += fmt::format("&length={}", *length);
  KR_CO_TRY(auto response, co_await ask(label, std::move(what)));
  std::uint64_t size = 0;
  const std::string_view bytes = response.headers.first(kBlobBytesHeader);
  const auto [end, ec] = std::from_chars(bytes.data(), bytes.data() + bytes.size(), size);
  if (bytes.empty() || ec != std::errc() || end != bytes.data() + bytes.size() || !response.content_length)
    co_return fail(Code::kProtocol, "node {} did not report the size of blob {}", label, digest.str());
  KR_CO_TRY(const http::Range range, content::range_within(size, offset, response.content_length));
  co_return std::make_unique<ResponseSource>(std::move(response), size, range);
}

net::Task<TorrentInfo> HttpPeers::describe(std::string label, HashRequest request, GoesOn goes_on) {
  Ask what{.target = fmt::format("{}/hashes?namespace={}&of={}&known={}&wait={:d}&stream={:d}", blob_target(request.digest), http::query_escape(request.name),
                                 static_cast<int>(request.of), request.query.known, request.query.waits, goes_on != nullptr)};
  if (request.of == HashRequest::Of::kPush) what.timeout = kPusherSilenceMax;
  KR_CO_TRY(auto response, co_await ask(std::move(label), std::move(what)));
  for (Result<TorrentInfo> info = fail(Code::kProtocol, "the description of the blob is empty");;) {
    KR_CO_TRY(const std::string line, co_await response.read_line(TorrentInfo::kJsonBytesMax));
    if (line.empty()) co_return info;
    info = TorrentInfo::parse(line);
    if (!info || (goes_on && info->growth && !goes_on(*info))) co_return info;
  }
}

net::Task<void> HttpPeers::copy(std::string label, std::string name, Digest digest, std::string transfer) {
  Ask what{.method = http::Method::kPost, .target = fmt::format("{}/copy?namespace={}&transfer={}", blob_target(digest), http::query_escape(name), transfer),
           .timeout = kFetchTimeout};
  KR_CO_CHECK(co_await ask_store(std::move(label), std::move(what)));
  co_return Result<>();
}

net::Task<void> HttpPeers::release(std::string label, std::vector<Digest> digests) {
  Ask what{.method = http::Method::kPost, .target = blob_target(digests.front()) + "/release"};
  for (std::size_t i = 1; i < digests.size(); ++i) what.target += (i == 1 ? "?also=" : ",") + digests[i].str();
  auto done = co_await ask_store(std::move(label), std::move(what));
  if (!done) co_return std::unexpected(std::move(done).error());
  co_return Result<>();
}

}  // namespace kraken::blobs
