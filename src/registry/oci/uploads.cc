
#include "http/forwarded.h"
#include "src/base/number.h"
#include "src/registry/oci/endpoint.h"
#include "src/registry/oci/ollama.h"

namespace kraken::registry {

namespace {

std::string upload_location(const Repository& repository, const UploadId& id) {
  return "/v2/" + repository.str() + "/blobs/uploads/" + id.str();
}

/// Where a session stands: 202 after bytes came, 204 to who asks, 416 to who sends the wrong ones. The Range of an
/// empty session is "0-0", as stock's.
http::Headers upload_headers(const http::RequestHead& request, const Repository& repository, const UploadId& id, std::uint64_t bytes) {
  auto headers = base_headers();
  headers.add("Location", upload_location(repository, id));
  if (is_ollama(request)) headers.add(http::kUploadUrlHeader, http::client_url(request, upload_location(repository, id)));
  headers.add("Docker-Upload-Uuid", id.str());
  headers.add("Range", "0-" + std::to_string(bytes == 0 ? 0 : bytes - 1));
  return headers;
}

http::Headers created_headers(const Repository& repository, const DigestName& digest) {
  auto headers = base_headers();
  headers.add("Location", "/v2/" + repository.str() + "/blobs/" + digest.str());
  headers.add("Docker-Content-Digest", digest.str());
  return headers;
}

struct Chunk {
  std::optional<std::uint64_t> offset;
  std::optional<std::uint64_t> length;
};

/// The Content-Range of a chunk: "<first>-<last>", both included (distribution-spec "Pushing a blob in chunks"); "bytes
/// " in front and "/<total>" behind are let pass. docker sends none.
Result<Chunk> parse_chunk(const http::RequestHead& request) {
  Chunk chunk{std::nullopt, request.content_length};
  std::string_view text = request.headers.first("Content-Range");
  if (text.empty()) return chunk;
  const std::string whole(text);
  if (text.starts_with("bytes ") || text.starts_with("bytes=")) text.remove_prefix(6);
  text = text.substr(0, text.find('/'));
  const auto dash = text.find('-');
  const auto first = parse_number<std::uint64_t>(text.substr(0, dash));
  const auto last = parse_number<std::uint64_t>(text.substr(dash + 1));
  if (dash == std::string_view::npos || !first || !last || *last < *first || *last - *first == UINT64_MAX)
    return fail(Code::kInvalidArgument, "invalid Content-Range '{}': expected <first byte>-<last byte>", whole);
  const std::uint64_t length = *last - *first + 1;
  if (request.content_length && *request.content_length != length)
    return fail(Code::kInvalidArgument, "Content-Range '{}' covers {} bytes, but Content-Length is {}", whole, length,
                *request.content_length);
  chunk.offset = first;
  chunk.length = length;
  return chunk;
}

http::BodyReader body_of(http::Exchange& exchange) {
  return [&exchange](std::span<char> into) { return exchange.read(into); };
}

http::Answer upload_unknown(const std::string& id) {
  return refuse(
      404, "BLOB_UPLOAD_UNKNOWN",
      "upload session " + id + " not found (it ended, or its node restarted); start again with POST .../blobs/uploads/");
}

/// A request on a session failed: the client begins again where the session is gone, and goes on from where it stands after a
/// chunk out of order.
net::Task<http::Answer> refused_upload(const http::RequestHead& request, BlobWriter& writer, Repository repository, UploadId id, Error error) {
  if (error.code == Code::kNotFound) co_return upload_unknown(id.str());
  auto answer = answer_of(error, kUploadErrors);
  if (error.code != Code::kRangeNotSatisfiable) co_return answer;
  const auto bytes = co_await writer.status(repository, id);
  if (bytes) {
    const auto headers = upload_headers(request, repository, id, *bytes);
    for (const auto& line : headers.all()) answer.headers.set(line.name, line.value);
  }
  co_return answer;
}

http::Answer digest_missing() {
  return refuse(400, "DIGEST_INVALID", "missing digest parameter; use PUT <upload location>?digest=sha256:<64 hex digits>");
}

}  // namespace

net::Task<> Handlers::check_push(std::optional<std::string> text) {
  if (!text || !interfaces_.store->refuses_any()) co_return Result<>();
  auto name = DigestName::parse(*text);
  if (!name) co_return Result<>();
  const auto digest = co_await content_of(*std::move(name));
  if (digest) co_return interfaces_.store->check_push(*digest);
  co_return digest.error().code == Code::kNotFound ? Result<>() : std::unexpected(digest.error());
}

net::Task<bool> Handlers::mount_blob(const http::RequestHead& request, Repository repository, Digest digest) {
  const std::string source = request.query("from").value_or("");
  std::vector<Repository> from;
  if (!source.empty()) {
    KR_CO_TRY(auto named, Repository::parse(source));
    from.push_back(std::move(named));
  }
  const auto first = from.empty() ? std::nullopt : std::optional(from.front());
  if (!request.permits) co_return co_await interfaces_.writer->mount(repository, digest, first);
  if (from.empty()) {
    KR_CO_TRY(from, co_await interfaces_.writer->members(digest));
    from.push_back(repository);  // has it too where nobody knows whose it is
  }
  for (const Repository& other : from)
    if (request.permits(http::Verb::kPull, other.str())) co_return co_await interfaces_.writer->mount(repository, digest, other);
  co_return false;
}

net::Task<> Handlers::start_upload(http::Exchange& exchange, Repository repository) {
  http::Answer refusal;
  const auto& request = exchange.request();
  for (const char* key : {"digest", "mount"}) KR_CO_CHECK(co_await check_push(request.query(key)));
  const std::string algorithm = request.query("digest-algorithm").value_or("sha256");
  if (algorithm != "sha256" && algorithm != "sha512")
    co_return co_await send(exchange, refuse(400, "UNSUPPORTED", "unsupported digest-algorithm " + shown(algorithm) + ": expected sha256 or sha512"));
  if (const auto mount = request.query("mount"); mount) {
    const auto name = DigestName::parse(*mount);
    Result<bool> mounted = false;
    if (name) {
      const auto digest = co_await content_of(*name);
      if (digest) mounted = co_await mount_blob(request, repository, *digest);
    }
    if (mounted && *mounted) co_return co_await exchange.reply(201, created_headers(repository, *name), "");
    // Whatever kept it from being mounted: the client may always upload instead.
  }
  bool is_sha512 = algorithm == "sha512";
  if (const auto text = request.query("digest"); text) {
    auto digest = parse_digest(*text, refusal);
    if (!digest) co_return co_await send(exchange, std::move(refusal));
    is_sha512 = digest->is_sha512();
    // Ollama announces the digest of the blob that it will send in a session.
    if (request.has_body() || *digest == (is_sha512 ? DigestName::sha512_of("") : DigestName(Digest::of(""))))
      co_return co_await push_in_one(exchange, repository, *std::move(digest));
  }

  auto starting = is_sha512 ? interfaces_.writer->start_sha512(repository, exchange.request().subject.name) : interfaces_.writer->start(repository, exchange.request().subject.name);
  const auto id = co_await std::move(starting);
  if (!id) co_return co_await not_started(exchange, id.error());
  co_return co_await exchange.reply(202, upload_headers(exchange.request(), repository, *id, 0), "");
}

net::Task<> Handlers::push_in_one(http::Exchange& exchange, Repository repository, DigestName digest) {
  auto starting = digest.is_sha512() ? interfaces_.writer->start_sha512(repository, exchange.request().subject.name) : interfaces_.writer->start(repository, exchange.request().subject.name);
  const auto id = co_await std::move(starting);
  if (!id) co_return co_await not_started(exchange, id.error());
  auto body = body_of(exchange);
  const auto length = exchange.request().content_length;
  auto done = co_await interfaces_.writer->append_last(repository, *id, digest, 0, length, std::move(body));
  if (done) done = co_await interfaces_.writer->finish(repository, *id, digest);
  if (done) co_return co_await exchange.reply(201, created_headers(repository, digest), "");
  // The client was never told of the session, so nobody else would end it.
  [[maybe_unused]] const auto cancelled = co_await interfaces_.writer->cancel(repository, *id);
  co_return co_await send(exchange, answer_of(done.error(), kUploadErrors));
}

net::Task<> Handlers::not_started(http::Exchange& exchange, Error error) {
  if (error.code == Code::kDiskFull) {
    auto elsewhere = co_await interfaces_.writer->start_elsewhere(exchange);
    if (elsewhere || exchange.started()) co_return elsewhere;
    error = std::move(elsewhere).error();
  }
  co_return co_await send(exchange, answer_of(error, kUploadErrors));
}

net::Task<bool> Handlers::answered_elsewhere(http::Exchange& exchange, UploadId id) {
  if (interfaces_.writer->is_local(id)) co_return false;
  auto forwarded = co_await interfaces_.writer->forward(exchange, id);
  if (forwarded) co_return true;
  if (exchange.started()) co_return std::unexpected(std::move(forwarded).error());
  if (forwarded.error().code == Code::kNotFound || forwarded.error().code == Code::kUnavailable) {
    KR_CO_CHECK(co_await send(exchange, upload_unknown(id.str())));
  } else {
    KR_CO_CHECK(co_await send(exchange, answer_of(forwarded.error(), kUploadErrors)));
  }
  co_return true;
}

template <>
std::optional<UploadId> parse(PathReader& asked, std::size_t index) {
  if (const auto id = UploadId::parse(asked.exchange.param(index))) return *id;
  asked.refusal = upload_unknown(asked.exchange.param(index));
  return std::nullopt;
}

net::Task<> Handlers::patch_upload(http::Exchange& exchange, Repository repository, UploadId id) {
  KR_CO_TRY(const bool answered, co_await answered_elsewhere(exchange, id));
  if (answered) co_return Result<>{};
  const auto chunk = parse_chunk(exchange.request());
  if (!chunk) co_return co_await send(exchange, answer_of(chunk.error(), kUploadErrors));
  auto body = body_of(exchange);
  const auto bytes =
      co_await interfaces_.writer->append(repository, id, chunk->offset, chunk->length, std::move(body));
  if (bytes) co_return co_await exchange.reply(202, upload_headers(exchange.request(), repository, id, *bytes), "");
  KR_CO_TRY(auto answer, co_await refused_upload(exchange.request(), *interfaces_.writer, repository, id, bytes.error()));
  co_return co_await send(exchange, std::move(answer));
}

net::Task<> Handlers::put_upload(http::Exchange& exchange, Repository repository, UploadId id) {
  http::Answer refusal;
  const auto& request = exchange.request();
  const auto digest_text = request.query("digest");
  if (!digest_text) co_return co_await send(exchange, digest_missing());
  KR_CO_CHECK(co_await check_push(digest_text));
  const auto digest = parse_digest(*digest_text, refusal);
  if (!digest) co_return co_await send(exchange, std::move(refusal));
  KR_CO_TRY(const bool answered, co_await answered_elsewhere(exchange, id));
  if (answered) co_return Result<>{};

  Result<> done;
  if (request.has_body()) {
    const auto chunk = parse_chunk(request);
    if (!chunk) co_return co_await send(exchange, answer_of(chunk.error(), kUploadErrors));
    auto body = body_of(exchange);
    done = co_await interfaces_.writer->append_last(repository, id, *digest, chunk->offset, chunk->length,
                                                    std::move(body));
  }
  if (done) done = co_await interfaces_.writer->finish(repository, id, *digest);
  if (done) co_return co_await exchange.reply(201, created_headers(repository, *digest), "");
  KR_CO_TRY(auto answer, co_await refused_upload(exchange.request(), *interfaces_.writer, repository, id, done.error()));
  co_return co_await send(exchange, std::move(answer));
}

net::Task<> Handlers::get_upload(http::Exchange& exchange, Repository repository, UploadId id) {
  KR_CO_TRY(const bool answered, co_await answered_elsewhere(exchange, id));
  if (answered) co_return Result<>{};
  const auto bytes = co_await interfaces_.writer->status(repository, id);
  if (bytes) co_return co_await exchange.reply(204, upload_headers(exchange.request(), repository, id, *bytes), "");
  KR_CO_TRY(auto answer, co_await refused_upload(exchange.request(), *interfaces_.writer, repository, id, bytes.error()));
  co_return co_await send(exchange, std::move(answer));
}

net::Task<> Handlers::delete_upload(http::Exchange& exchange, Repository repository, UploadId id) {
  KR_CO_TRY(const bool answered, co_await answered_elsewhere(exchange, id));
  if (answered) co_return Result<>{};
  const auto cancelled = co_await interfaces_.writer->cancel(repository, id);
  if (cancelled) co_return co_await exchange.reply(204, base_headers(), "");
  KR_CO_TRY(auto answer, co_await refused_upload(exchange.request(), *interfaces_.writer, repository, id, cancelled.error()));
  co_return co_await send(exchange, std::move(answer));
}

}  // namespace kraken::registry
