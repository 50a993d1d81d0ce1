#include "src/blobs/ingest.h"

#include <algorithm>
#include <array>
#include <mutex>
#include <new>
#include <utility>
#include <vector>

#include "src/blobs/counters.h"
#include "src/net/event.h"
#include "src/net/strand.h"

namespace kraken::blobs {
namespace {

using Buffer = std::shared_ptr<char[]>;

constexpr std::size_t kBuffersMax = 4;

/// At the beginning of a cache line: vectors that straddle two hash a tenth more slowly.
Buffer new_buffer(std::size_t bytes) {
  static constexpr std::align_val_t kLine{64};
  return {new (kLine) char[bytes], [](char* ended) { ::operator delete[](ended, kLine); }};
}

/// A buffer's way over the pool: written by one thread, then hashed by another, which takes longer. Shared with them, so that a cancelled
/// caller may leave.
class Pipeline : public std::enable_shared_from_this<Pipeline> {
 public:
  explicit Pipeline(Ingest to) : to_(std::move(to)) {}

  /// Until at most so many buffers are on their way; after a write that failed, until none is.
  net::Task<void> wait(std::size_t most) {
    for (;;) {
      const std::uint64_t seen = returned_.version();
      {
        const std::scoped_lock lock(mutex_);
        if (under_way_ <= (result_ ? most : 0)) co_return result_;
      }
      auto waited = co_await returned_.wait(seen, std::chrono::minutes(1));
      if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(std::move(waited).error());
    }
  }

  Buffer take_buffer(std::size_t bytes) {
    const std::scoped_lock lock(mutex_);
    if (free_.empty()) return new_buffer(bytes);
    Buffer buffer = std::move(free_.back());
    free_.pop_back();
    return buffer;
  }

  net::Task<void> append(Buffer buffer, std::size_t bytes) {
    // A full queue means that the disk is behind: the sender waits, and so does whoever sends to it.
    for (int attempt = 0; attempt < 1000; ++attempt) {
      if (post(buffer, bytes)) co_return Result<>();
      KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(10)));
    }
    co_return fail(Code::kOverloaded, "uploads are written more slowly than they come; try again");
  }

 private:
  bool post(const Buffer& buffer, std::size_t bytes) {
    std::unique_lock lock(mutex_);
    const bool is_alone = under_way_++ == 0 && bytes < to_.buffer_bytes;  // not worth waking a second thread
    lock.unlock();
    if (writer_->post([self = shared_from_this(), buffer, bytes, is_alone] { self->write(buffer, bytes, is_alone); })) return true;
    lock.lock();
    --under_way_;
    return false;
  }

  void write(const Buffer& buffer, std::size_t bytes, bool is_alone) {
    if (auto written = to_.upload->write({buffer.get(), bytes}); !written) return give_back(buffer, std::move(written));
    const auto hash = [self = shared_from_this(), buffer, bytes, all = to_.upload->bytes()] {
      self->to_.upload->hash({buffer.get(), bytes});
      if (self->to_.grown) self->to_.grown(all);
      self->give_back(buffer, {});
    };
    if (is_alone || !hasher_->post(hash)) hash();  // a strand refuses only when it has no job, so the order holds
  }

  void give_back(Buffer buffer, Result<> result) {
    {
      const std::scoped_lock lock(mutex_);
      if (result_) result_ = std::move(result);
      free_.push_back(std::move(buffer));
      --under_way_;
    }
    returned_.notify();
  }

  const Ingest to_;
  const std::shared_ptr<net::Strand> writer_ = std::make_shared<net::Strand>(to_.pool);
  const std::shared_ptr<net::Strand> hasher_ = std::make_shared<net::Strand>(to_.pool);
  net::Event returned_;
  std::mutex mutex_;  // of all below
  std::vector<Buffer> free_;
  std::size_t under_way_ = 0;
  Result<> result_;  // the first error
};

net::Task<std::uint64_t> feed(Pipeline& pipeline, const Ingest& to, std::optional<std::uint64_t> length, BodyReader body) {
  const std::size_t buffer_bytes = std::max<std::uint64_t>(1, std::min<std::uint64_t>(to.buffer_bytes, length.value_or(to.buffer_bytes)));
  const std::uint64_t before = to.upload->bytes();
  std::uint64_t appended = 0;
  while (!length || appended < *length) {
    KR_CO_CHECK(co_await pipeline.wait(kBuffersMax - 1));
    const Buffer buffer = pipeline.take_buffer(buffer_bytes);
    // Buffers end where spans do, also after a part of odd length: a copy that follows needs the midstates of a whole span.
    const std::uint64_t until_end = to.buffer_bytes - (before + appended) % to.buffer_bytes;
    const std::size_t want = std::min<std::uint64_t>(until_end, length ? *length - appended : buffer_bytes);
    KR_CO_TRY(const std::size_t got, co_await fill({buffer.get(), want}, body));
    if (before + appended + got > to.bytes_max) {
      co_return fail(Code::kTooLarge, "the blob has more than {} bytes, which would be more than {} pieces", to.bytes_max, kPiecesMax);
    }
    if (got > 0) KR_CO_CHECK(co_await pipeline.append(buffer, got));
    appended += got;
    counters().received_bytes.add(static_cast<double>(got));
    if (got < want) break;
  }
  if (length && appended < *length) {
    co_return fail(Code::kInvalidArgument, "the body ended after {} of {} bytes", appended, *length);
  }
  co_return appended;
}

}  // namespace

net::Task<std::uint64_t> ingest(Ingest to, std::optional<std::uint64_t> length, BodyReader body) {
  const auto pipeline = std::make_shared<Pipeline>(to);
  auto appended = co_await feed(*pipeline, to, length, std::move(body));
  KR_CO_CHECK(co_await pipeline->wait(0));  // also after an error: the upload may have another user next
  co_return appended;
}

net::Task<std::size_t> fill(std::span<char> into, BodyReader body) {
  std::size_t filled = 0;
  while (filled < into.size()) {
    KR_CO_TRY(const std::size_t got, co_await body(into.subspan(filled)));
    if (got == 0) break;
    filled += got;
  }
  co_return filled;
}

net::Task<void> skip(std::uint64_t bytes, BodyReader body) {
  std::array<char, 16384> buffer;
  while (bytes > 0) {
    KR_CO_TRY(const std::size_t got, co_await body(std::span(buffer).first(std::min<std::uint64_t>(bytes, buffer.size()))));
    if (got == 0) co_return fail(Code::kInvalidArgument, "the body ended {} bytes before what was there already", bytes);
    bytes -= got;
  }
  co_return Result<>();
}

net::Task<void> skip_all(BodyReader body) {
  std::vector<char> buffer(64u << 10);
  for (;;) {
    KR_CO_TRY(const std::size_t got, co_await body(buffer));
    if (got == 0) co_return Result<>();
  }
}

}  // namespace kraken::blobs
