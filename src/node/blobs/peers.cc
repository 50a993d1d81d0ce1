#include "src/node/blobs/peers.h"

#include "http/request_info.h"
#include "src/node/blobs/receiving/spans.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/peers/nodes.h"

namespace kraken::blobs {
namespace {

class ResponseSource final : public content::Source {
 public:
  ResponseSource(http::ClientResponse response, std::uint64_t size, http::Range range)
      : Source(size, range), response_(std::move(response)) {}

  net::Task<content::Slice> next(std::span<char> buffer) override {
    if (rest_.length == 0) co_return content::Slice{};
    KR_CO_TRY(const std::size_t got, co_await response_.read(buffer.first(std::min(buffer.size(), rest_.length))));
    if (got == 0) co_return fail(Code::kClosed, "the other node's response ended {} bytes early", rest_.length);
    co_return advance({.bytes = got});
  }

 private:
  http::ClientResponse response_;
};

api::BlobHead head_of(const Body& body) {
  const bool has_midstates = body.midstates != nullptr;
  return {.is_fetched = body.is_fetched,
          .has_midstates = has_midstates,
          .bytes = has_midstates ? body.bytes : std::nullopt,
          .announced_bytes = body.announced};
}

peers::Nodes::Body to_send(Body body) {
  if (body.midstates) return with_midstates(std::move(body));
  if (body.grown) return http::GrowingFile{.fd = body.fd, .length = std::move(body.grown)};
  if (body.fd >= 0) return http::FileBody{.fd = body.fd, .offset = 0, .length = body.bytes.value_or(0)};
  return std::string();
}

Result<StoreId> store_of(const http::ClientResponse& response, const std::string& label) {
  api::FromStore from;
  if (const auto read = api::read_headers(response.headers, from); !read)
    return api::invalid_response("node " + label, read.error());
  return from.store;
}

}  // namespace

net::Task<StoreId> Peers::call(std::string label, api::Call<api::FromStore> request, Body body) const {
  const std::size_t bytes_max = request.limits.response_bytes;
  api::write_headers(head_of(body), request.headers);
  if (!body.user.empty()) request.headers.set(http::kUserHeader, body.user);
  KR_CO_TRY(auto response, co_await nodes_.send(label, std::move(request), to_send(std::move(body))));
  KR_CO_CHECK(co_await response.read_all(bytes_max));  // which keeps the connection
  co_return store_of(response, label);
}

net::Task<> Peers::command(std::string label, api::Call<api::FromStore> request, Body body) const {
  KR_CO_CHECK(co_await call(std::move(label), std::move(request), std::move(body)));
  co_return Result<>();
}

net::Task<api::StoreState> Peers::look(std::string label) const {
  return nodes_.call(std::move(label), api::kBetweenNodes.store());
}

net::Task<Held> Peers::have(std::string label, Digest digest) const {
  KR_CO_TRY(const auto response, co_await nodes_.open(label, api::kBetweenNodes.have({digest})));
  KR_CO_TRY(const StoreId store, store_of(response, label));
  co_return Held{.store = store, .bytes = response.content_length.value_or(0)};
}

net::Task<content::SourcePtr> Peers::open(std::string label, Digest digest, std::uint64_t size,
                                          http::Range range) const {
  KR_CO_TRY(auto response, co_await nodes_.open(label, api::kBetweenNodes.get({digest, range.offset, range.length})));
  if (response.content_length != range.length)
    co_return fail(Code::kCorrupt, "node {} reports a different size for blob {}", label, digest);
  co_return std::make_unique<ResponseSource>(std::move(response), size, range);
}

net::Task<content::SourcePtr> Peers::open_coming(std::string label, std::string name, Digest digest,
                                                 std::uint64_t offset, std::optional<std::uint64_t> length) const {
  auto request = api::kBetweenNodes.coming({digest, std::move(name), offset, length});
  KR_CO_TRY(auto response, co_await nodes_.open(label, std::move(request)));
  api::BlobHead head;
  if (!api::read_headers(response.headers, head) || !head.bytes || !response.content_length)
    co_return fail(Code::kProtocol, "node {} did not report the size of blob {}", label, digest);
  KR_CO_TRY(const http::Range range, content::range_within(*head.bytes, offset, response.content_length));
  co_return std::make_unique<ResponseSource>(std::move(response), *head.bytes, range);
}

net::Task<TorrentInfo> Peers::describe(std::string label, HashRequest request, GoesOn goes_on) const {
  auto hashes = api::kBetweenNodes.hashes({.digest = request.digest,
                                           .name = request.name,
                                           .of = std::to_underlying(request.of),
                                           .known = request.query.known,
                                           .wait = {request.query.waits},
                                           .stream = {goes_on != nullptr}});
  if (request.of == HashRequest::Of::kPush) hashes.limits.timeout = kPusherSilenceMax;
  KR_CO_TRY(auto response, co_await nodes_.open(std::move(label), std::move(hashes)));
  for (Result<TorrentInfo> info = fail(Code::kProtocol, "the description of the blob is empty");;) {
    KR_CO_TRY(const std::string line, co_await response.read_line(TorrentInfo::kJsonBytesMax));
    if (line.empty()) co_return info;
    info = TorrentInfo::parse(line);
    if (!info || (goes_on && info->growth && !goes_on(*info))) co_return info;
  }
}

}  // namespace kraken::blobs
