#include "src/node/replication/upload.h"

#include <algorithm>
#include <bit>
#include <charconv>

#include "http/url.h"
#include "src/net/deadline.h"
#include "storage/backend/http_service.h"

namespace kraken::remotes {
namespace {

constexpr std::uint64_t kChunkBytes = 64 << 20;
constexpr std::uint64_t kChunkBytesMin = 256 << 10;
constexpr int kBreaksMax = 5;  // in a row, without a byte in between
constexpr Duration kBusyPoll = std::chrono::milliseconds(200);
constexpr std::size_t kSentMax = 10'000;
constexpr std::size_t kBrokenMax = 1000;
constexpr std::size_t kAnswerBytesMax = 64 << 10;

/// A 4xx that repeating the request cannot change.
bool is_refusal(const Error& error) {
  constexpr Code kRefusals[] = {Code::kNotFound, Code::kDenied, Code::kUnsupported, Code::kInvalidArgument,
                                Code::kTooLarge};
  return std::ranges::count(kRefusals, error.code) > 0;
}

http::BodySource streamed(std::shared_ptr<Bytes> source, std::uint64_t length) {
  return {.read = [source = std::move(source)](std::span<char> into) { return source->read(into); }, .length = length};
}

/// "0-1023" is 1024 bytes. Of an empty session some say "0-0".
std::uint64_t bytes_in(std::string_view range) {
  const auto dash = range.find('-');
  std::uint64_t last = 0;
  if (dash == std::string_view::npos) return 0;
  const std::string_view number = range.substr(dash + 1);
  const auto [end, ec] = std::from_chars(number.data(), number.data() + number.size(), last);
  return ec != std::errc() || last == 0 ? 0 : last + 1;
}

}  // namespace

void Uploads::use_chunks() { chunk_bytes_ = chunk_bytes_.value_or(kChunkBytes); }

net::Task<void> Uploads::send(Repository repository, Digest digest, DigestName name) {
  while (busy_.contains(digest)) KR_CO_CHECK(co_await net::sleep_for(kBusyPoll));
  struct Busy {
    std::set<Digest>& all;
    const Digest digest;
    ~Busy() { all.erase(digest); }
  } const busy{busy_, digest};
  busy_.insert(digest);
  auto there = co_await server_.ask_well(
      request_of(http::Method::kHead, server_.path(repository, "blobs/" + name.str())), repository.str());
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(std::move(there).error());
  if (!there) KR_CO_CHECK(co_await send_missing(repository, digest, name));
  if (sent_.size() >= kSentMax) sent_.clear();
  sent_.insert_or_assign(digest, std::move(repository));
  co_return Result<>();
}

net::Task<void> Uploads::send_missing(Repository repository, Digest digest, DigestName name) {
  KR_CO_TRY(const auto size, co_await content_.size(digest));
  if (!size) co_return fail(Code::kPending, "this cluster does not have {}", digest.str());
  std::optional<std::uint64_t> chunk_bytes = chunk_bytes_;
  for (bool is_limited = false;;) {
    const auto sent = co_await upload(repository, digest, name, *size, chunk_bytes);
    if (sent && is_limited) chunk_bytes_ = chunk_bytes;
    if (sent) co_return sent;
    is_limited = sent.error().code == Code::kTooLarge;
    // Some proxies close the connection instead of returning 413.
    const bool was_cut = !chunk_bytes && sent.error().code == Code::kClosed;
    const std::uint64_t refused = std::min(*size, chunk_bytes.value_or(*size));
    if (!(is_limited || was_cut) || refused <= kChunkBytesMin) co_return sent;
    chunk_bytes = std::min(kChunkBytes, std::bit_floor(refused - 1));
  }
}

net::Task<void> Uploads::upload(Repository repository, Digest digest, DigestName name, std::uint64_t size,
                                std::optional<std::uint64_t> chunk_bytes) {
  KR_CO_TRY(auto session, co_await begin(repository, digest, name));
  if (!session) co_return Result<>();
  Result<> sent;
  if (chunk_bytes || session->offset > 0) {
    sent = co_await send_rest(repository.str(), *session, digest, size, chunk_bytes.value_or(kChunkBytes));
    if (!sent && !is_refusal(sent.error())) {
      if (broken_.size() >= kBrokenMax) broken_.clear();
      broken_.insert_or_assign({repository, digest}, *std::move(session));
      co_return sent;
    }
  }
  if (sent) sent = co_await finish(repository.str(), *session, digest, name, size);
  if (!sent && is_refusal(sent.error())) {
    // If this fails, the registry expires the session.
    auto cancelling = server_.ask(request_of(http::Method::kDelete, session->target), repository.str());
    [[maybe_unused]] const auto cancelled = co_await net::with_deadline(std::chrono::seconds(5), std::move(cancelling));
  }
  co_return sent;
}

net::Task<void> Uploads::finish(std::string repository, Session session, Digest digest, DigestName name,
                                std::uint64_t size) {
  const char joint = session.target.contains('?') ? '&' : '?';
  auto request = request_of(http::Method::kPut, fmt::format("{}{}digest={}", session.target, joint, name.str()));
  request.headers.set("Content-Type", "application/octet-stream");
  request.timeout = std::chrono::minutes(15);  // some registries hash the blob only now
  const std::uint64_t rest = size - std::min(size, session.offset);
  if (rest > 0) {
    KR_CO_TRY(auto source, co_await content_.open(digest, session.offset, rest));
    request.body = streamed(std::move(source), rest);
  }
  KR_CO_TRY(auto response, co_await server_.ask_well(std::move(request), std::move(repository)));
  KR_CO_CHECK(co_await response.read_all(kAnswerBytesMax));
  bytes_.add(static_cast<double>(rest));
  co_return Result<>();
}

net::Task<void> Uploads::send_rest(std::string repository, Session& session, Digest digest, std::uint64_t size,
                                   std::uint64_t chunk_bytes) {
  for (int breaks = 0; session.offset < size;) {
    const std::uint64_t before = session.offset;
    auto sent = co_await send_chunk(repository, session, digest, std::min(chunk_bytes, size - before));
    if (sent) {
      breaks = 0;
      continue;
    }
    const Code code = sent.error().code;
    if (code == Code::kCancelled || code == Code::kPending || code == Code::kTooLarge || breaks == kBreaksMax)
      co_return sent;
    KR_CO_CHECK(co_await backend::wait_after(breaks + 1));
    // Where it does not say, the first error tells more.
    if (const auto known = co_await look_up(repository, session); !known) co_return sent;
    breaks = session.offset > before ? 0 : breaks + 1;
  }
  co_return Result<>();
}

net::Task<std::optional<Uploads::Session>> Uploads::begin(Repository repository, Digest digest, DigestName name) {
  if (const auto broken = broken_.find({repository, digest}); broken != broken_.end()) {
    Session session = std::move(broken->second);
    broken_.erase(broken);
    const auto known = co_await look_up(repository.str(), session);
    if (known) co_return session;
    if (!is_refusal(known.error())) {
      broken_.insert_or_assign({repository, digest}, std::move(session));
      co_return std::unexpected(known.error());
    }
  }
  const std::string target = server_.path(repository, "blobs/uploads/");
  Result<http::ClientResponse> begun = fail(Code::kDenied, "no repository to mount the blob from");
  if (const auto other = sent_.find(digest); other != sent_.end() && other->second != repository) {
    const std::string from =
        fmt::format("?mount={}&from={}", name.str(), http::query_escape(server_.name_of(other->second)));
    begun = co_await server_.ask_well(request_of(http::Method::kPost, target + from), repository.str());
  }
  // The login may not read that other repository.
  if (!begun && is_refusal(begun.error()))
    begun = co_await server_.ask_well(
        request_of(http::Method::kPost, name.is_sha512() ? target + "?digest-algorithm=sha512" : target),
        repository.str());
  if (!begun) co_return std::unexpected(std::move(begun).error());
  KR_CO_CHECK(co_await begun->read_all(kAnswerBytesMax));
  if (begun->status == 201) co_return std::nullopt;
  KR_CO_TRY(std::string location, server_.location_of(*begun, target));
  co_return Session{.target = std::move(location), .offset = 0};
}

net::Task<void> Uploads::send_chunk(std::string repository, Session& session, Digest digest, std::uint64_t bytes) {
  KR_CO_TRY(const auto source, co_await content_.open(digest, session.offset, bytes));
  auto request = request_of(http::Method::kPatch, session.target);
  request.headers = {{"Content-Type", "application/octet-stream"},
                     {"Content-Range", fmt::format("{}-{}", session.offset, session.offset + bytes - 1)}};
  request.body = streamed(source, bytes);
  KR_CO_TRY(auto answer, co_await server_.ask_well(std::move(request), std::move(repository)));
  KR_CO_CHECK(co_await answer.read_all(kAnswerBytesMax));
  KR_CO_TRY(session.target, server_.location_of(answer, session.target));
  session.offset += bytes;
  bytes_.add(static_cast<double>(bytes));
  co_return Result<>();
}

net::Task<void> Uploads::look_up(std::string repository, Session& session) {
  KR_CO_TRY(const auto answer,
            co_await server_.ask_well(request_of(http::Method::kGet, session.target), std::move(repository)));
  session.offset = bytes_in(answer.headers.first("Range"));
  if (answer.headers.has("Location")) {
    KR_CO_TRY(session.target, server_.location_of(answer, session.target));
  }
  co_return Result<>();
}

}  // namespace kraken::remotes
