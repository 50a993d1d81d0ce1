#include "src/node/blobs/receiving/spans.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/node/blobs/receiving/ingest.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kSpanBytes = Midstates::kSpanBytes;

net::Task<std::uint64_t> known_length(std::uint64_t bytes) { co_return bytes; }

struct SpanReader {
  http::BodyReader body;
  std::shared_ptr<Midstates> midstates;
  std::uint64_t offset = 0;    // in the blob
  std::uint64_t span_end = 0;  // of the span whose midstates were read last

  net::Task<std::size_t> read(std::span<char> into) {
    if (offset == span_end) {
      std::array<char, Midstates::kBytes> encoded{};
      KR_CO_TRY(const std::size_t got, co_await fill(encoded, body));
      if (got == 0) co_return got;
      if (got < encoded.size())
        co_return fail(Code::kInvalidArgument, "the body is truncated inside the SHA-256 midstates of a span");
      midstates->decode(offset, kSpanBytes, {encoded.data(), got});
      span_end += kSpanBytes;
    }
    KR_CO_TRY(const std::size_t got,
              co_await body(into.first(std::min<std::uint64_t>(into.size(), span_end - offset))));
    offset += got;
    co_return got;
  }
};

}  // namespace

http::GrowingFile with_midstates(Body body) {
  if (body.bytes) body.grown = [bytes = *body.bytes](std::uint64_t) { return known_length(bytes); };
  auto preface = [midstates = std::move(body.midstates)](std::uint64_t offset) {
    std::string encoded = midstates->encode(offset, kSpanBytes);
    encoded.resize(Midstates::kBytes);
    return encoded;
  };
  return {.fd = body.fd, .length = std::move(body.grown), .preface = std::move(preface), .part_bytes = kSpanBytes};
}

http::BodyReader without_midstates(http::BodyReader body, std::shared_ptr<Midstates> into) {
  const auto reader = std::make_shared<SpanReader>(SpanReader{std::move(body), std::move(into)});
  return [reader](std::span<char> buffer) { return reader->read(buffer); };
}

}  // namespace kraken::blobs
