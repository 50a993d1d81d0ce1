#include "src/node/blobs/receiving/ingest.h"

#include <algorithm>
#include <array>
#include <mutex>
#include <string_view>
#include <utility>
#include <vector>

#include "src/node/blobs/counters.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/strand.h"

namespace kraken::blobs {
namespace {

constexpr std::size_t kOwnBuffersMax = 4;
// Vectors that straddle two cache lines hash a tenth more slowly.
constexpr std::size_t kCacheLineBytes = 64;
// How long a span waits for the rest of its large buffer. Agents and copies that follow a push see it that much later.
constexpr Duration kGatherMax = std::chrono::milliseconds(10);

/// Bytes that lie one after the other in a buffer.
struct Part {
  Buffer buffer;
  std::string_view bytes;
  bool is_large = false;  // the buffer is the node's, not this body's own
};

/// A part's way over the pool: written by one thread, then hashed by another, which takes longer. Shared with them, so
/// that a cancelled caller may leave.
class Pipeline : public std::enable_shared_from_this<Pipeline> {
 public:
  explicit Pipeline(Ingest to) : to_(std::move(to)) {}

  /// Until at most so many parts are on their way; after a write that failed, until none is.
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

  Buffer take_own(std::size_t bytes) {
    const std::scoped_lock lock(mutex_);
    if (free_.empty()) return new_buffer(bytes, kCacheLineBytes);
    Buffer buffer = std::move(free_.back());
    free_.pop_back();
    return buffer;
  }

  net::Task<void> append(Part part) {
    // A full queue means that the disk is behind: the sender waits, and so does whoever sends to it.
    for (int attempt = 0; attempt < 1000; ++attempt) {
      if (post(part)) co_return Result<>();
      KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(10)));
    }
    co_return fail(Code::kOverloaded, "uploads are arriving faster than they can be written to disk; try again");
  }

  /// False where the pool's queue is full.
  bool post(const Part& part) {
    std::unique_lock lock(mutex_);
    const bool is_alone = under_way_++ == 0 && part.bytes.size() < to_.span_bytes;  // not worth waking a second thread
    lock.unlock();
    const auto shared = std::make_shared<Part>(part);
    if (writer_->post([self = shared_from_this(), shared, is_alone] { self->write(shared, is_alone); })) return true;
    lock.lock();
    --under_way_;
    return false;
  }

 private:
  void write(const std::shared_ptr<Part>& part, bool is_alone) {
    if (auto written = to_.upload->write(part->bytes); !written) return give_back(*part, std::move(written));
    const auto hash = [self = shared_from_this(), part, all = to_.upload->bytes()] {
      self->to_.upload->hash(part->bytes);
      if (self->to_.grown) self->to_.grown(all);
      self->give_back(*part, {});
    };
    if (is_alone || !hasher_->post(hash)) hash();  // a strand refuses only when it has no job, so the order holds
  }

  void give_back(Part& part, Result<> result) {
    if (part.is_large) part.buffer.reset();  // before anybody is told, who will ask for one
    {
      const std::scoped_lock lock(mutex_);
      if (result_) result_ = std::move(result);
      if (!part.is_large) free_.push_back(std::move(part.buffer));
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

/// Reads a body span by span and gives it to its pipeline. Threads: one loop.
class Feeder : public std::enable_shared_from_this<Feeder> {
 public:
  Feeder(Pipeline& pipeline, Ingest to, std::optional<std::uint64_t> length, http::BodyReader body)
      : pipeline_(pipeline),
        to_(std::move(to)),
        length_(length),
        body_(std::move(body)),
        before_(to_.upload->bytes()) {}

  net::Task<std::uint64_t> run() {
    while (!has_ended()) {
      KR_CO_CHECK(co_await take_buffer());
      auto filled = co_await fill_buffer();
      // Also of a body that broke: its client goes on behind the last whole span.
      Part part = std::exchange(gathered_, {});
      if (!part.bytes.empty()) KR_CO_CHECK(co_await pipeline_.append(std::move(part)));
      KR_CO_CHECK(std::move(filled));
    }
    if (length_ && read_ < *length_)
      co_return fail(Code::kInvalidArgument, "the body ended after {} of {} bytes", read_, *length_);
    co_return read_;
  }

 private:
  bool has_ended() const { return is_short_ || read_ == length_; }

  net::Task<void> take_buffer() {
    KR_CO_CHECK(co_await pipeline_.wait(LargeBuffers::kPerBodyMax - 1));
    // Most bodies end within their first span, and that may be short: the others then lie aligned.
    const bool is_long = read_ > 0 && length_.value_or(UINT64_MAX) >= LargeBuffers::kBytes;
    gathered_.buffer = is_long ? to_.large_buffers->take() : nullptr;
    gathered_.is_large = gathered_.buffer != nullptr;
    if (!gathered_.is_large) {
      KR_CO_CHECK(co_await pipeline_.wait(kOwnBuffersMax - 1));
      gathered_.buffer = pipeline_.take_own(std::min<std::uint64_t>(to_.span_bytes, length_.value_or(to_.span_bytes)));
    }
    co_return Result<>();
  }

  net::Task<void> fill_buffer() {
    const net::Executor loop = co_await boost::asio::this_coro::executor;
    char* end = gathered_.buffer.get();
    for (std::size_t spans = gathered_.is_large ? LargeBuffers::kBytes / to_.span_bytes : 1; spans > 0 && !has_ended();
         --spans) {
      if (gathered_.bytes.size() == to_.span_bytes) set_alarm(loop);
      KR_CO_TRY(const std::size_t got, co_await read_span(end));
      gathered_.bytes = {end - gathered_.bytes.size(), end + got};
      end += got;
    }
    co_return Result<>();
  }

  /// Up to where a span ends, also after a part of odd length: a copy that follows needs the midstates of a whole span.
  net::Task<std::size_t> read_span(char* into) {
    const std::uint64_t until_end = to_.span_bytes - (before_ + read_) % to_.span_bytes;
    const std::size_t want = length_ ? std::min(until_end, *length_ - read_) : until_end;
    KR_CO_TRY(const std::size_t got, co_await fill({into, want}, body_));
    if (before_ + read_ + got > to_.bytes_max) {
      co_return fail(Code::kTooLarge,
                     "the blob exceeds the limit of {} bytes ({} pieces); raise metainfogen.piece_lengths",
                     to_.bytes_max, kPiecesMax);
    }
    read_ += got;
    is_short_ = got < want;
    counters().received_bytes.add(static_cast<double>(got));
    co_return got;
  }

  /// What is gathered by then goes on without waiting for a client that is slow or has paused.
  void set_alarm(const net::Executor& loop) {
    net::later(loop, kGatherMax, [weak = weak_from_this(), read_then = read_] {
      const auto self = weak.lock();
      const bool has_gone_on = !self || self->read_ - self->gathered_.bytes.size() >= read_then;
      if (!has_gone_on && self->pipeline_.post(self->gathered_)) self->gathered_.bytes = {};
    });
  }

  Pipeline& pipeline_;
  const Ingest to_;
  const std::optional<std::uint64_t> length_;
  const http::BodyReader body_;
  const std::uint64_t before_;  // bytes of the upload
  std::uint64_t read_ = 0;
  bool is_short_ = false;  // the last span was, so the body has ended
  Part gathered_;          // whole spans that the pipeline has not got yet; the next is read in behind them
};

}  // namespace

net::Task<std::uint64_t> ingest(Ingest to, std::optional<std::uint64_t> length, http::BodyReader body) {
  const auto pipeline = std::make_shared<Pipeline>(to);
  const auto feeder = std::make_shared<Feeder>(*pipeline, std::move(to), length, std::move(body));
  auto appended = co_await feeder->run();
  KR_CO_CHECK(co_await pipeline->wait(0));  // also after an error: the upload may have another user next
  co_return appended;
}

net::Task<std::size_t> fill(std::span<char> into, http::BodyReader body) {
  std::size_t filled = 0;
  while (filled < into.size()) {
    KR_CO_TRY(const std::size_t got, co_await body(into.subspan(filled)));
    if (got == 0) break;
    filled += got;
  }
  co_return filled;
}

net::Task<void> skip(std::uint64_t bytes, http::BodyReader body) {
  std::array<char, 16384> buffer;
  while (bytes > 0) {
    KR_CO_TRY(const std::size_t got,
              co_await body(std::span(buffer).first(std::min<std::uint64_t>(bytes, buffer.size()))));
    if (got == 0)
      co_return fail(Code::kInvalidArgument, "the resent body ended {} bytes before the current upload offset", bytes);
    bytes -= got;
  }
  co_return Result<>();
}

net::Task<void> skip_all(http::BodyReader body) {
  std::vector<char> buffer(64u << 10);
  for (;;) {
    KR_CO_TRY(const std::size_t got, co_await body(buffer));
    if (got == 0) co_return Result<>();
  }
}

}  // namespace kraken::blobs
