#include <algorithm>
#include <memory>

#include <nlohmann/json.hpp>

#include "src/base/hex.h"
#include "src/base/rng.h"
#include "src/registry/endpoint.h"

namespace kraken::registry {

namespace {

constexpr std::uint64_t kBufferBytes = 256 * 1024;

http::Headers blob_headers(const http::Exchange& exchange, const Digest& digest) {
  auto headers = base_headers();
  headers.add("Content-Type", "application/octet-stream");
  headers.add("Accept-Ranges", "bytes");
  headers.add("Cache-Control", "max-age=31536000");  // stock's; the content of a digest never changes
  headers.add("Docker-Content-Digest", name_asked(exchange, digest));
  headers.add("Etag", "\"" + digest.str() + "\"");
  return headers;
}

/// Until the first bytes are there the client can still be told what is wrong. Empty: they are not worth waiting for.
net::Task<Slice> first_slice(BlobSource& source, std::span<char> buffer) {
  KR_CO_TRY(const bool is_slow, co_await source.is_slow());
  if (is_slow) co_return Slice{};
  co_return co_await source.next(buffer);
}

/// The `bytes` that were selected of `source`; `slice` is the first that it gave, if any.
net::Task<> write_selected(http::Exchange& exchange, BlobSource& source, Slice slice, std::span<char> buffer, std::uint64_t bytes) {
  std::uint64_t sent = 0;
  if (slice.bytes == 0) {
    KR_CO_TRY(slice, co_await source.next(buffer));
  }
  while (slice.bytes > 0) {
    if (slice.fd >= 0) {
      KR_CO_CHECK(co_await exchange.write_file(slice.fd, slice.offset, slice.bytes));
    } else {
      KR_CO_CHECK(co_await exchange.write(std::string_view(buffer.data(), slice.bytes)));
    }
    sent += slice.bytes;
    KR_CO_TRY(slice, co_await source.next(buffer));
  }
  if (sent != bytes) co_return fail(Code::kCorrupt, "blob is truncated: read {} of {} bytes", sent, bytes);
  co_return Result<>{};
}

}  // namespace

http::Answer blob_refused(const http::Exchange& exchange, const Error& error) {
  const auto name = sha512_in(exchange);
  if (!name || error.code != Code::kNotFound) return answer_of(error, kBlobErrors);
  return refuse(404, "BLOB_UNKNOWN", "blob not found: " + name->str());
}

net::Task<> Handlers::get_blob(http::Exchange& exchange, Repository repository, Digest digest) {
  auto opened = co_await interfaces_.reader->open(std::move(repository), digest);
  if (!opened) co_return co_await send(exchange, blob_refused(exchange, opened.error()));
  const auto source = std::move(*opened);
  co_return co_await send_blob(exchange, *source, digest);
}

net::Task<> Handlers::send_blob(http::Exchange& exchange, BlobSource& source, const Digest& digest) {
  const auto& request = exchange.request();
  auto headers = blob_headers(exchange, digest);
  int status = status_of_read(request.headers, {digest, 0});
  if (status != 200) co_return co_await exchange.reply(status, std::move(headers), "");

  http::Range range{0, source.bytes()};
  const auto if_range = request.headers.first("If-Range");
  if (const auto header = request.headers.first("Range"); !header.empty() && (if_range.empty() || if_range == headers.first("Etag"))) {
    auto asked = parse_ranges(header, source.bytes());
    if (!asked) {
      auto refusal = refuse(416, "RANGE_INVALID", asked.error().detail);
      refusal.headers.add("Content-Range", http::unsatisfied(source.bytes()));
      co_return co_await send(exchange, std::move(refusal));
    }
    if (is_lazy_read(header, *asked, source.bytes())) KR_CO_CHECK(co_await source.expect(*asked));
    if (asked->size() > 1) co_return co_await send_parts(exchange, source, std::move(headers), std::move(*asked));
    if (!asked->empty()) {
      range = asked->front();
      status = 206;
      headers.add("Content-Range", http::content_range(range, source.bytes()));
      KR_CO_CHECK(co_await source.select(range.offset, range.length));
    }
  }
  if (range.length == 0) co_return co_await exchange.reply(status, std::move(headers), "");

  const std::uint64_t buffer_bytes = std::min(range.length, kBufferBytes);
  const auto buffer = std::make_unique_for_overwrite<char[]>(buffer_bytes);
  const std::span<char> into(buffer.get(), buffer_bytes);
  const auto slice = co_await first_slice(source, into);
  if (!slice) co_return co_await send(exchange, answer_of(slice.error(), kBlobErrors));
  if (slice->fd >= 0 && slice->bytes == range.length)
    co_return co_await exchange.reply_file(status, std::move(headers), slice->fd, slice->offset, slice->bytes);
  KR_CO_CHECK(co_await exchange.start(status, std::move(headers), range.length));
  const auto written = co_await write_selected(exchange, source, *slice, into, range.length);
  if (!written) co_return std::unexpected(written.error().within(digest.str()));
  co_return co_await exchange.finish();
}

net::Task<> Handlers::send_parts(http::Exchange& exchange, BlobSource& source, http::Headers headers, std::vector<http::Range> ranges) {
  // By chance, so that no blob can hold it.
  std::string chance(16, '\0');
  random_bytes(std::as_writable_bytes(std::span(chance)));
  const std::string boundary = to_hex(chance);
  const std::string end = "\r\n--" + boundary + "--\r\n";
  std::vector<std::string> heads;
  std::uint64_t bytes = end.size();
  for (const auto& range : ranges) {
    heads.push_back(fmt::format("{}--{}\r\nContent-Type: {}\r\nContent-Range: {}\r\n\r\n", heads.empty() ? "" : "\r\n", boundary,
                                headers.first("Content-Type"), http::content_range(range, source.bytes())));
    bytes += heads.back().size() + range.length;
  }
  headers.set("Content-Type", "multipart/byteranges; boundary=" + boundary);

  const auto buffer = std::make_unique_for_overwrite<char[]>(kBufferBytes);
  const std::span<char> into(buffer.get(), kBufferBytes);
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    KR_CO_CHECK(co_await source.select(ranges[i].offset, ranges[i].length));
    const auto slice = co_await (i == 0 ? first_slice(source, into) : source.next(into));
    if (!slice && i == 0) co_return co_await send(exchange, answer_of(slice.error(), kBlobErrors));
    if (!slice) co_return std::unexpected(slice.error());
    if (i == 0) KR_CO_CHECK(co_await exchange.start(206, headers, bytes));
    KR_CO_CHECK(co_await exchange.write(heads[i]));
    KR_CO_CHECK(co_await write_selected(exchange, source, *slice, into, ranges[i].length));
  }
  KR_CO_CHECK(co_await exchange.write(end));
  co_return co_await exchange.finish();
}

net::Task<> Handlers::head_blob(http::Exchange& exchange, Repository repository, Digest digest) {
  const auto bytes = co_await interfaces_.reader->stat(std::move(repository), digest);
  if (!bytes) co_return co_await send(exchange, blob_refused(exchange, bytes.error()));
  auto headers = blob_headers(exchange, digest);
  const int status = status_of_read(exchange.request().headers, {digest, 0});
  if (status != 200) co_return co_await exchange.reply(status, std::move(headers), "");
  KR_CO_CHECK(co_await exchange.start(200, std::move(headers), *bytes));
  co_return co_await exchange.finish();
}

net::Task<> Handlers::delete_blob(http::Exchange& exchange, Repository repository, Digest digest) {
  const auto removed = co_await interfaces_.writer->remove(std::move(repository), digest);
  // The specification knows no 409 here.
  if (!removed && removed.error().code == Code::kConflict)
    co_return co_await send(exchange, refuse(405, "DENIED", removed.error().detail, {{"digest", name_asked(exchange, digest)}}));
  if (!removed) co_return co_await send(exchange, blob_refused(exchange, removed.error()));
  auto headers = base_headers();
  headers.add("Docker-Content-Digest", name_asked(exchange, digest));
  co_return co_await exchange.reply(202, std::move(headers), "");
}

}  // namespace kraken::registry
