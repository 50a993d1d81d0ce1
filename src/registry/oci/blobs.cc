#include <algorithm>
#include <memory>

#include <nlohmann/json.hpp>

#include "http/caching.h"
#include "src/base/hex.h"
#include "src/base/rng.h"
#include "src/registry/content/sender.h"
#include "src/registry/oci/endpoint.h"
#include "src/registry/oci/ollama.h"

namespace kraken::registry {

namespace {

http::Headers blob_headers(const http::Exchange& exchange, const Digest& digest) {
  auto headers = base_headers();
  headers.add("Content-Type", "application/octet-stream");
  headers.add("Accept-Ranges", "bytes");
  headers.add("Cache-Control", "max-age=31536000");  // stock's; the content of a digest never changes
  headers.add("Docker-Content-Digest", name_asked(exchange, digest));
  headers.add("Etag", "\"" + digest.str() + "\"");
  if (is_ollama(exchange.request())) headers.add("Location", exchange.request().target);
  return headers;
}

}  // namespace

http::Answer blob_refused(const http::Exchange& exchange, const Error& error) {
  const auto name = sha512_in(exchange);
  if (!name || error.code != Code::kNotFound) return answer_of(error, kBlobErrors);
  return refuse(404, "BLOB_UNKNOWN", "blob not found: " + name->str());
}

net::Task<> Handlers::get_blob(http::Exchange& exchange, Repository repository, Digest digest) {
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), repository));
  auto opened = co_await interfaces_.store->open(std::move(permit), digest);
  if (!opened) co_return co_await send(exchange, blob_refused(exchange, opened.error()));
  const auto source = std::move(*opened);
  co_return co_await send_blob(exchange, *source, digest);
}

net::Task<> Handlers::send_blob(http::Exchange& exchange, content::Source& source, const Digest& digest) {
  const auto& request = exchange.request();
  auto headers = blob_headers(exchange, digest);
  int status = status_of_read(request.headers, {digest, 0});
  if (status != 200) co_return co_await exchange.reply(status, std::move(headers), "");

  const auto if_range = request.headers.first("If-Range");
  if (const auto header = request.headers.first("Range"); !header.empty() && (if_range.empty() || if_range == headers.first("Etag"))) {
    auto asked = parse_ranges(header, source.size());
    if (!asked) {
      auto refusal = refuse(416, "RANGE_INVALID", asked.error().detail);
      refusal.headers.add("Content-Range", http::unsatisfied(source.size()));
      co_return co_await send(exchange, std::move(refusal));
    }
    if (is_lazy_read(header, *asked, source.size())) KR_CO_CHECK(co_await source.expect(*asked));
    if (asked->size() > 1) co_return co_await send_parts(exchange, source, std::move(headers), std::move(*asked));
    if (!asked->empty()) {
      const http::Range range = asked->front();
      status = 206;
      headers.add("Content-Range", http::content_range(range, source.size()));
      KR_CO_CHECK(source.select(range));
    }
  }
  content::Sender sender(exchange, source);
  if (const auto ready = co_await sender.prepare(); !ready) co_return co_await send(exchange, answer_of(ready.error(), kBlobErrors));
  const auto sent = co_await sender.reply(status, std::move(headers));
  co_return sent ? sent : std::unexpected(sent.error().within(digest.str()));
}

net::Task<> Handlers::send_parts(http::Exchange& exchange, content::Source& source, http::Headers headers, std::vector<http::Range> ranges) {
  // By chance, so that no blob can hold it.
  std::string chance(16, '\0');
  random_bytes(std::as_writable_bytes(std::span(chance)));
  const std::string boundary = to_hex(chance);
  const std::string end = "\r\n--" + boundary + "--\r\n";
  std::vector<std::string> heads;
  std::uint64_t bytes = end.size();
  for (const auto& range : ranges) {
    heads.push_back(fmt::format("{}--{}\r\nContent-Type: {}\r\nContent-Range: {}\r\n\r\n", heads.empty() ? "" : "\r\n", boundary,
                                headers.first("Content-Type"), http::content_range(range, source.size())));
    bytes += heads.back().size() + range.length;
  }
  headers.set("Content-Type", "multipart/byteranges; boundary=" + boundary);

  for (std::size_t i = 0; i < ranges.size(); ++i) {
    KR_CO_CHECK(source.select(ranges[i]));
    content::Sender sender(exchange, source);
    if (i == 0) {
      if (const auto ready = co_await sender.prepare(); !ready) co_return co_await send(exchange, answer_of(ready.error(), kBlobErrors));
      if (!source.is_verified()) http::mark_unverified(headers);
      KR_CO_CHECK(co_await exchange.start(206, headers, bytes));
    }
    KR_CO_CHECK(co_await exchange.write(heads[i]));
    KR_CO_CHECK(co_await sender.write());
  }
  KR_CO_CHECK(co_await exchange.write(end));
  co_return co_await exchange.finish();
}

net::Task<> Handlers::head_blob(http::Exchange& exchange, Repository repository, Digest digest) {
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), repository));
  const content::Store& store = *interfaces_.store;
  auto bytes = co_await store.stat(permit, digest);
  // A push must not depend on an upstream. What the nodes have, its manifest will own.
  if (bytes && exchange.request().has_push_token && store.has_upstream(repository)) {
    const auto stored = co_await store.open(std::move(permit), digest, {.from = content::ReadOptions::From::kStored});
    if (!stored) bytes = std::unexpected(stored.error());
  }
  if (!bytes) {
    auto answer = blob_refused(exchange, bytes.error());
    if (answer.status == 404 && bytes.error().retry_after_s > 0)
      answer.headers.add("Warning", warning_of(kUnconfirmedAbsence));
    co_return co_await send(exchange, std::move(answer));
  }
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
