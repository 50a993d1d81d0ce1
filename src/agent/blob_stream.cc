#include "src/agent/blob_stream.h"

#include <algorithm>
#include <cstring>

#include "src/agent/blobs.h"
#include "src/base/log.h"
#include "src/base/rng.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

/// Waited for the next bytes of a blob that arrives; the scheduler gives up earlier where nobody has it.
constexpr Duration kReadTimeout = 6min;
/// For the first of them, before anybody asks whether there are any.
constexpr Duration kFirstTimeout = 20s;
constexpr int kSourcesMax = 3;
/// Of a file at once: what was found in memory has to be there still when a slow client takes the end of it.
constexpr std::uint64_t kSliceBytes = 4u << 20;

}  // namespace

std::uint64_t OpenBlob::bytes() const {
  if (cached) return cached->bytes;
  if (download) return download->metainfo().length;
  if (coming) return coming->bytes();
  return small ? small->size() : passing->bytes();
}

net::Task<> BlobStream::select(std::uint64_t first, std::uint64_t count) {
  at_ = first;
  end_ = first + count;
  first_bytes_.reset();
  if (blob_.download && count > 0) blob_.download->want(first, count);
  co_return Result<>{};
}

bool BlobStream::may_go_on(Code code) const {
  // Of a blob that came out wrong something may have gone out: then its client must not get a proper end.
  if (code == Code::kDigestMismatch) return !begun_;
  return code == Code::kCorrupt || code == Code::kIo || code == Code::kDiskFull;
}

FirstBytes::AskNode BlobStream::nodes() const {
  return [this](std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) {
    // A whole fleet may ask at one instant, so each process begins with a node of its own.
    static const std::size_t own = random_seed();
    return blobs_.cluster().part(ns_, digest_, offset, bytes, own + attempt);
  };
}

net::Task<registry::Slice> BlobStream::next(std::span<char> buffer) {
  if (at_ == end_) co_return registry::Slice{};
  if (blob_.download) {
    if (!first_bytes_) first_bytes_.emplace(at_, end_, nodes(), FirstBytes::Options{});
    KR_CO_TRY(const auto byte, co_await first_bytes_->next(*blob_.download));
    if (byte) {
      buffer[0] = *byte;
      co_return registry::Slice{.bytes = 1};
    }
  }
  while (first_bytes_ && first_bytes_->is_ahead()) {
    KR_CO_TRY(const auto read, co_await slice_of_any_source(buffer));
    KR_CO_TRY(const std::size_t left, first_bytes_->catch_up(buffer.first(static_cast<std::size_t>(read.bytes))));
    if (left > 0) co_return registry::Slice{.bytes = left};
  }
  co_return co_await slice_of_any_source(buffer);
}

net::Task<registry::Slice> BlobStream::slice_of_any_source(std::span<char> buffer) {
  for (int sources = 1;; ++sources) {
    auto got = co_await slice(buffer);
    if (got) {
      begun_ = true;
      at_ += got->bytes;
      co_return got;
    }
    const Code code = got.error().code;
    if (sources == kSourcesMax || blob_.passing || blob_.coming || !may_go_on(code)) co_return got;
    log::warn("agent.source_failed", "digest={} at={} error={}", digest_.str(), at_, got.error().to_string());
    reader_.reset();
    if (code == Code::kDiskFull) {
      KR_CO_TRY(blob_, co_await blobs_.pass_through(ns_, digest_));
    } else {
      KR_CO_TRY(blob_, co_await blobs_.open_blob(ns_, digest_));
    }
  }
}

net::Task<registry::Slice> BlobStream::slice(std::span<char> buffer) {
  const auto into = buffer.first(static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), end_ - at_)));
  if (blob_.cached) co_return co_await slice_of_file(blob_.cached->fd->get(), *blob_.cached->checks, end_ - at_, into);
  if (blob_.download) {
    if (!reader_) reader_.emplace(*blob_.download, SteadyReader::Options{});
    const Duration first_timeout = opened_at_ + kFirstTimeout - system_clock().monotonic();
    auto readable = co_await reader_->readable(at_, end_, begun_ ? kReadTimeout : first_timeout);
    if (!readable && !begun_ && readable.error().code == Code::kDeadlineExceeded) {
      KR_CO_CHECK(co_await blobs_.check_holders(ns_, digest_));
      readable = co_await reader_->readable(at_, end_, kReadTimeout);
    }
    if (!readable) co_return std::unexpected(std::move(readable).error());
    co_return co_await slice_of_file(blob_.download->fd(), blob_.download->checks(), *readable, into);
  }
  if (blob_.coming) {
    // A range, or what comes after a pause, is read once all is there: only the end of the whole says that the bytes
    // were right.
    if (blob_.coming->at() != at_ || end_ < blob_.coming->bytes()) {
      const std::uint64_t promised = blob_.coming->bytes();
      KR_CO_TRY(blob_, co_await blobs_.open_whole(ns_, digest_));
      if (blob_.bytes() != promised)
        co_return fail(Code::kUnavailable, "blob {} does not have the size declared by its push", digest_.str());
      co_return co_await slice(buffer);
    }
    KR_CO_TRY(const std::size_t bytes, co_await blob_.coming->read(into));
    blobs_.keep(ns_, digest_, blob_.coming->take_file());
    co_return registry::Slice{.bytes = bytes};
  }
  if (blob_.passing) {
    KR_CO_TRY(const std::size_t bytes, co_await blob_.passing->read(at_, into));
    co_return registry::Slice{.bytes = bytes};
  }
  std::memcpy(into.data(), blob_.small->data() + at_, into.size());
  co_return registry::Slice{.bytes = into.size()};
}

net::Task<registry::Slice> BlobStream::slice_of_file(int fd, blob::PieceChecks& checks, std::uint64_t readable,
                                                     std::span<char> buffer) {
  const std::uint64_t bytes = std::min({readable, end_ - at_, kSliceBytes});
  const bool to_compare = first_bytes_ && first_bytes_->is_ahead();  // which needs it in the buffer
  if (!to_compare && checks.ready(fd, at_, bytes)) co_return registry::Slice{fd, at_, bytes};
  KR_CO_TRY(
      const std::size_t read,
      co_await blobs_.storage().read(
          fd, checks, at_, buffer.first(static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), bytes)))));
  co_return registry::Slice{.bytes = read};
}

}  // namespace kraken::agent
