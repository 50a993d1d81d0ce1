#include "src/remotes/upload.h"

#include <algorithm>
#include <charconv>

#include "http/url.h"

namespace kraken::remotes {
namespace {

constexpr std::uint64_t kChunkBytes = 64 << 20;
constexpr int kBreaksMax = 5;  // in a row, without a byte in between
constexpr Duration kAfterBreak = std::chrono::milliseconds(200);
constexpr std::size_t kSentMax = 10'000;
constexpr std::size_t kBrokenMax = 1000;
constexpr std::size_t kAnswerBytesMax = 64 << 10;

std::string blob_target(const Repository& repository, const DigestName& digest) {
  return fmt::format("/v2/{}/blobs/{}", repository.str(), digest.str());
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

net::Task<void> Uploads::send(Repository repository, Digest digest, DigestName name) {
  while (busy_.contains(digest)) KR_CO_CHECK(co_await net::sleep_for(kAfterBreak));
  struct Busy {
    std::set<Digest>& all;
    const Digest digest;
    ~Busy() { all.erase(digest); }
  } const busy{busy_, digest};
  busy_.insert(digest);
  auto there =
      co_await server_.ask_well(request_of(http::Method::kHead, blob_target(repository, name)), repository.str());
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(std::move(there).error());
  if (!there) KR_CO_CHECK(co_await send_missing(repository, digest, name));
  if (sent_.size() >= kSentMax) sent_.clear();
  sent_.insert_or_assign(digest, std::move(repository));
  co_return Result<>();
}

net::Task<void> Uploads::send_missing(Repository repository, Digest digest, DigestName name) {
  KR_CO_TRY(const auto size, co_await content_.size(digest));
  if (!size) co_return fail(Code::kPending, "this cluster does not have {}", digest.str());
  KR_CO_TRY(auto session, co_await begin(repository, digest, name));
  if (!session) co_return Result<>();
  auto sent = co_await send_rest(repository.str(), *session, digest, *size);
  if (!sent) {
    if (broken_.size() >= kBrokenMax) broken_.clear();
    broken_.insert_or_assign({repository, digest}, *std::move(session));
    co_return sent;
  }
  const char joint = session->target.contains('?') ? '&' : '?';
  auto ending = request_of(http::Method::kPut, fmt::format("{}{}digest={}", session->target, joint, name.str()));
  ending.timeout = std::chrono::minutes(15);  // some hash the whole of it only now
  KR_CO_TRY(auto ended, co_await server_.ask_well(std::move(ending), repository.str()));
  KR_CO_CHECK(co_await ended.read_all(kAnswerBytesMax));
  co_return Result<>();
}

net::Task<void> Uploads::send_rest(std::string repository, Session& session, Digest digest, std::uint64_t size) {
  for (int breaks = 0; session.offset < size;) {
    const std::uint64_t before = session.offset;
    auto sent = co_await send_chunk(repository, session, digest, std::min(kChunkBytes, size - before));
    if (sent) {
      breaks = 0;
      continue;
    }
    if (sent.error().code == Code::kCancelled || sent.error().code == Code::kPending || breaks == kBreaksMax)
      co_return sent;
    KR_CO_CHECK(co_await net::sleep_for(kAfterBreak * (1 << breaks)));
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
    if (known.error().code != Code::kNotFound) {
      broken_.insert_or_assign({repository, digest}, std::move(session));
      co_return std::unexpected(known.error());
    }
  }
  const std::string target = fmt::format("/v2/{}/blobs/uploads/", repository.str());
  Result<http::ClientResponse> begun = fail(Code::kDenied, "no repository to mount the blob from");
  if (const auto other = sent_.find(digest); other != sent_.end() && other->second != repository) {
    const std::string from = fmt::format("?mount={}&from={}", name.str(), http::query_escape(other->second.str()));
    begun = co_await server_.ask_well(request_of(http::Method::kPost, target + from), repository.str());
  }
  // The login may not read that other repository.
  if (!begun && begun.error().code == Code::kDenied)
    begun = co_await server_.ask_well(
        request_of(http::Method::kPost, name.is_sha512() ? target + "?digest-algorithm=sha512" : target),
        repository.str());
  if (!begun) co_return std::unexpected(std::move(begun).error());
  KR_CO_CHECK(co_await begun->read_all(kAnswerBytesMax));
  if (begun->status == 201) co_return std::nullopt;
  KR_CO_TRY(std::string location, server_.target_of(*begun));
  co_return Session{.target = std::move(location), .offset = 0};
}

net::Task<void> Uploads::send_chunk(std::string repository, Session& session, Digest digest, std::uint64_t bytes) {
  KR_CO_TRY(const auto source, co_await content_.open(digest, session.offset, bytes));
  auto request = request_of(http::Method::kPatch, session.target);
  request.headers = {{"Content-Type", "application/octet-stream"},
                     {"Content-Range", fmt::format("{}-{}", session.offset, session.offset + bytes - 1)}};
  request.body =
      http::BodySource{.read = [source](std::span<char> into) { return source->read(into); }, .length = bytes};
  KR_CO_TRY(auto answer, co_await server_.ask_well(std::move(request), std::move(repository)));
  KR_CO_CHECK(co_await answer.read_all(kAnswerBytesMax));
  KR_CO_TRY(session.target, server_.target_of(answer));
  session.offset += bytes;
  bytes_.add(static_cast<double>(bytes));
  co_return Result<>();
}

net::Task<void> Uploads::look_up(std::string repository, Session& session) {
  KR_CO_TRY(const auto answer,
            co_await server_.ask_well(request_of(http::Method::kGet, session.target), std::move(repository)));
  session.offset = bytes_in(answer.headers.first("Range"));
  if (answer.headers.has("Location")) {
    KR_CO_TRY(session.target, server_.target_of(answer));
  }
  co_return Result<>();
}

}  // namespace kraken::remotes
