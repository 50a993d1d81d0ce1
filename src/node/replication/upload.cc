#include "src/node/replication/upload.h"

#include <algorithm>
#include <bit>

#include "src/net/deadline.h"
#include "storage/backend/http_service.h"

namespace kraken::replication {
namespace {

constexpr std::uint64_t kChunkBytes = 64 << 20;
constexpr std::uint64_t kChunkBytesMin = 256 << 10;
constexpr int kBreaksMax = 5;  // in a row, without a byte in between
constexpr std::size_t kSentMax = 10'000;
constexpr std::size_t kBrokenMax = 1000;

/// A 4xx that repeating the request cannot change.
bool is_refusal(const Error& error) {
  constexpr Code kRefusals[] = {Code::kNotFound, Code::kDenied, Code::kUnsupported, Code::kInvalidArgument,
                                Code::kTooLarge};
  return std::ranges::contains(kRefusals, error.code);
}

}  // namespace

void Uploads::expect_kraken() {
  is_kraken_ = true;
  chunk_bytes_ = chunk_bytes_.value_or(kChunkBytes);
}

net::Task<void> Uploads::send(Repository repository, Digest digest, DigestName name) {
  while (busy_.contains(digest)) KR_CO_CHECK(co_await less_busy_.wait(less_busy_.version(), std::chrono::days(1)));
  struct Busy {
    Uploads& uploads;
    const Digest digest;
    ~Busy() {
      uploads.busy_.erase(digest);
      uploads.less_busy_.notify();
    }
  } const busy{*this, digest};
  busy_.insert(digest);
  KR_CO_TRY(const auto size, co_await content_.size(digest));
  KR_CO_TRY(const auto slot, co_await slots_.take(size.value_or(0)));
  auto there = co_await server_.ask_well(
      request_of(http::Method::kHead, server_.path(repository, "blobs/" + name.str())), repository.str());
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(std::move(there).error());
  if (!there && !size) co_return fail(Code::kPending, "this cluster does not have {}", digest);
  if (!there) KR_CO_CHECK(co_await send_missing(repository, digest, name, size.value_or(0)));
  if (sent_.size() >= kSentMax) sent_.clear();
  sent_.insert_or_assign(digest, std::move(repository));
  co_return Result<>();
}

net::Task<void> Uploads::send_missing(Repository repository, Digest digest, DigestName name, std::uint64_t size) {
  std::optional<std::uint64_t> chunk_bytes = chunk_bytes_;
  for (bool is_limited = false;;) {
    const auto sent = co_await upload(repository, digest, name, size, chunk_bytes);
    if (sent && is_limited) chunk_bytes_ = chunk_bytes;
    if (sent) co_return sent;
    is_limited = sent.error().code == Code::kTooLarge;
    // Some proxies close the connection instead of returning 413.
    const bool was_cut = !chunk_bytes && sent.error().code == Code::kClosed;
    const std::uint64_t refused = std::min(size, chunk_bytes.value_or(size));
    if (!(is_limited || was_cut) || refused <= kChunkBytesMin) co_return sent;
    chunk_bytes = std::min(kChunkBytes, std::bit_floor(refused - 1));
  }
}

net::Task<void> Uploads::upload(Repository repository, Digest digest, DigestName name, std::uint64_t size,
                                std::optional<std::uint64_t> chunk_bytes) {
  KR_CO_TRY(auto session, co_await begin(repository, digest, name, size));
  if (!session) co_return Result<>();
  Result<> sent;
  if (chunk_bytes || session->offset() > 0) {
    sent = co_await send_rest(*session, digest, size, chunk_bytes.value_or(kChunkBytes));
    if (!sent && !is_refusal(sent.error())) {
      if (broken_.size() >= kBrokenMax) broken_.clear();
      broken_.insert_or_assign({repository, digest}, *std::move(session));
      co_return sent;
    }
  }
  if (sent) sent = co_await finish(*session, digest, name, size);
  if (!sent && is_refusal(sent.error())) {
    // If this fails, the registry expires the session.
    std::ignore = co_await net::with_deadline(std::chrono::seconds(5), session->cancel());
  }
  co_return sent;
}

net::Task<void> Uploads::finish(Session& session, Digest digest, DigestName name, std::uint64_t size) {
  const std::uint64_t bytes = size - std::min(size, session.offset());
  if (bytes == 0) co_return co_await session.finish(std::move(name));
  KR_CO_TRY(auto rest, co_await content_.open(digest, session.offset(), bytes));
  KR_CO_CHECK(co_await session.finish(std::move(name), http::BodySource{std::move(rest), bytes}));
  bytes_.add(static_cast<double>(bytes));
  co_return Result<>();
}

net::Task<void> Uploads::send_rest(Session& session, Digest digest, std::uint64_t size, std::uint64_t chunk_bytes) {
  for (int breaks = 0; session.offset() < size;) {
    const std::uint64_t before = session.offset();
    auto sent = co_await send_chunk(session, digest, std::min(chunk_bytes, size - before));
    if (sent) {
      breaks = 0;
      continue;
    }
    const Code code = sent.error().code;
    if (code == Code::kCancelled || code == Code::kPending || code == Code::kTooLarge || breaks == kBreaksMax)
      co_return sent;
    KR_CO_CHECK(co_await backend::wait_after(breaks + 1));
    // If the registry does not say what it has, the first error tells more.
    if (const auto known = co_await session.refresh(); !known) co_return sent;
    breaks = session.offset() > before ? 0 : breaks + 1;
  }
  co_return Result<>();
}

net::Task<std::optional<Uploads::Session>> Uploads::begin(Repository repository, Digest digest, DigestName name,
                                                          std::uint64_t size) {
  if (const auto broken = broken_.find({repository, digest}); broken != broken_.end()) {
    Session session = std::move(broken->second);
    broken_.erase(broken);
    const auto known = co_await session.refresh();
    if (known) co_return session;
    if (!is_refusal(known.error())) {
      broken_.insert_or_assign({repository, digest}, std::move(session));
      co_return std::unexpected(known.error());
    }
  }
  Session session = server_.upload_to(repository);
  KR_CO_TRY(const auto source, co_await mount_source(repository, digest, size));
  if (source) {
    const auto is_mounted = co_await session.mount(name, server_.name_of(*source));
    if (is_mounted) co_return *is_mounted ? std::nullopt : std::optional(std::move(session));
    // A refusal may only mean that the login cannot read the other repository.
    if (!is_refusal(is_mounted.error())) co_return std::unexpected(is_mounted.error());
  }
  if (is_kraken_ && size > 0 && size <= net::TransferSlots::kSmallBytesMax) {
    KR_CO_TRY(auto whole, co_await content_.open(digest, 0, size));
    KR_CO_TRY(const bool is_stored, co_await session.start_with(std::move(name), {std::move(whole), size}));
    if (!is_stored) co_return session;
    bytes_.add(static_cast<double>(size));
    co_return std::nullopt;
  }
  KR_CO_CHECK(co_await session.start(std::move(name)));
  co_return session;
}

net::Task<std::optional<Repository>> Uploads::mount_source(Repository repository, Digest digest,
                                                           std::uint64_t size) const {
  if (const auto sent = sent_.find(digest); sent != sent_.end() && sent->second != repository) co_return sent->second;
  if (size <= net::TransferSlots::kSmallBytesMax) co_return std::nullopt;
  // Other nodes replicate the other repositories. The registry must not learn the name of one that it does not get.
  KR_CO_TRY(const auto members, co_await content_.members(digest));
  const auto found = std::ranges::find_if(
      members, [&](const Repository& member) { return member != repository && remote_.matches(member, ""); });
  co_return found == members.end() ? std::nullopt : std::optional(*found);
}

net::Task<void> Uploads::send_chunk(Session& session, Digest digest, std::uint64_t bytes) {
  KR_CO_TRY(auto chunk, co_await content_.open(digest, session.offset(), bytes));
  KR_CO_CHECK(co_await session.append(http::BodySource{std::move(chunk), bytes}));
  bytes_.add(static_cast<double>(bytes));
  co_return Result<>();
}

}  // namespace kraken::replication
