#include "storage/backend/parallel_download.h"

#include <deque>

#include "src/base/log.h"
#include "src/base/memory_limit.h"
#include "src/net/event.h"
#include "src/net/scope.h"
#include "storage/backend/range_plan.h"

namespace kraken::backend {
namespace {

constexpr std::uint64_t kParallelBytesMin = 8 << 20;
constexpr Duration kLastRangesTime = std::chrono::seconds(90);
// A range is given up after this long without a byte, and several times what the slowest response has taken.
constexpr Duration kRangePatienceMin = std::chrono::seconds(2);
constexpr int kRangePatienceFactor = 4;

/// For the ranges of all downloads.
std::uint64_t range_memory_max() {
  static const auto bytes = std::clamp<std::uint64_t>(memory_limit() / 16, 16 << 20, 256 << 20);
  return bytes;
}

struct BufferedRange {
  BufferedRange(std::uint64_t first, std::uint64_t bytes) : offset(first), length(bytes) { memory += length; }
  ~BufferedRange() { memory -= length; }
  BufferedRange(const BufferedRange&) = delete;
  BufferedRange& operator=(const BufferedRange&) = delete;

  static inline std::atomic<std::uint64_t> memory{0};
  const std::uint64_t offset, length;
  std::unique_ptr<char[]> data;  // once the service has responded
  std::uint64_t filled = 0;
  bool has_ended = false;
  net::Event changed;
};

class RangeWindow : public std::enable_shared_from_this<RangeWindow> {
 public:
  RangeWindow(std::unique_ptr<Download> first, ParallelSource source)
      : source_(std::move(source)),
        end_(*first->bytes),
        reopens_until_(first->reopens_until),
        stream_(std::move(first)) {
    plan_.opened(source_.latency);
  }

  void start(net::Scope& scope) { scope_ = &scope; }

  void abandon() {
    scope_ = nullptr;
    stream_.reset();
    for (const auto& range : std::exchange(ranges_, {})) range->has_ended = true;
  }

  net::Task<std::size_t> read(std::span<char> into) {
    for (add_ranges(); !ranges_.empty() && ranges_.front()->offset <= at_;) {
      BufferedRange& range = *ranges_.front();
      const std::uint64_t used = at_ - range.offset;
      if (used < range.filled) {
        stream_.reset();
        const std::size_t count = std::string_view(range.data.get(), range.filled).copy(into.data(), into.size(), used);
        at_ += count;
        co_return count;
      }
      // The stream does not wait for a range: the service may serve one connection at a time.
      if (stream_ && !std::exchange(range.has_ended, true)) plan_.failed();
      if (range.has_ended) {
        const bool is_whole = used == range.length;
        ranges_.pop_front();
        if (is_whole) add_ranges();
      } else {
        const Duration patience = std::max(kRangePatienceMin, kRangePatienceFactor * slowest_);
        const auto woken = co_await range.changed.wait(range.changed.version(), patience);
        if (!woken && woken.error().code == Code::kCancelled) co_return std::unexpected(woken.error());
        if (!woken && used == range.filled) range.has_ended = true;  // the stream takes over
      }
    }
    co_return co_await read_stream(into);
  }

 private:
  static MonotonicTime now() { return system_clock().monotonic(); }

  net::Task<std::size_t> read_timed(Download& from, std::span<char> into) {
    const MonotonicTime began = now();
    KR_CO_TRY(const std::size_t count, co_await from.read(into));
    plan_.received(now(), count, now() - began);
    co_return count;
  }

  net::Task<std::size_t> read_stream(std::span<char> into) {
    if (!stream_ && at_ == end_) co_return 0;
    if (!ranges_.empty()) into = into.first(std::min(into.size(), ranges_.front()->offset - at_));
    streamed_until_ = at_ + into.size();
    if (!stream_) {
      KR_CO_TRY(stream_, co_await source_.open(at_));
    }
    KR_CO_TRY(const std::size_t count, co_await read_timed(*stream_, into));
    streamed_until_ = at_ += count;
    co_return count;
  }

  void add_ranges() {
    // A connection outlasts its token, so the rest must be one stream, which opens once the running ranges have ended.
    if (reopens_until_ && system_clock().wall() + kLastRangesTime > *reopens_until_) return;
    const std::uint64_t width = plan_.width();
    const std::uint64_t length = std::min(plan_.range_bytes(), range_memory_max() / (2 * width));
    const bool is_streaming = stream_ || streamed_until_ > at_;
    std::uint64_t offset = is_streaming ? streamed_until_ + length + plan_.lead_bytes() : at_;
    if (!ranges_.empty()) offset = ranges_.back()->offset + ranges_.back()->length;
    for (; scope_ != nullptr && width > 1 && offset < end_; offset += length) {
      if (running_ + (is_streaming ? 1 : 0) >= width || ranges_.size() >= 2 * width) return;
      if (BufferedRange::memory + length > range_memory_max()) return;
      ++running_;
      ranges_.push_back(std::make_shared<BufferedRange>(offset, std::min(length, end_ - offset)));
      scope_->spawn("backend.range", run(shared_from_this(), ranges_.back()));
    }
  }

  net::Task<> run(std::shared_ptr<RangeWindow> /*self*/, std::shared_ptr<BufferedRange> range) {
    if (const auto filled = co_await fill(*range); !filled) {
      log::debug("backend.range_failed", "offset={} error=\"{}\"", range->offset, filled.error().detail);
      if (filled.error().code == Code::kUnsupported) scope_ = nullptr;
      plan_.failed();
    }
    --running_;
    range->has_ended = true;
    range->changed.notify();
    add_ranges();
    co_return Result<>();
  }

  net::Task<> fill(BufferedRange& range) {
    const MonotonicTime began = now();
    KR_CO_TRY(const auto body, co_await source_.open_range(range.offset, range.length));
    plan_.opened(now() - began);
    if (range.has_ended) co_return Result<>();
    slowest_ = std::max(slowest_, now() - began);
    range.data = std::make_unique_for_overwrite<char[]>(range.length);
    while (range.filled < range.length && !range.has_ended) {
      const auto rest = std::span(range.data.get(), range.length).subspan(range.filled);
      KR_CO_TRY(const std::size_t count, co_await read_timed(*body, rest));
      if (count == 0) co_return fail(Code::kClosed, "the range ended early");
      range.filled += count;
      range.changed.notify();
    }
    co_return Result<>();
  }

  const ParallelSource source_;
  const std::uint64_t end_;
  const std::optional<WallTime> reopens_until_;
  RangePlan plan_{now(), source_.connections_max};
  Duration slowest_ = source_.latency;
  net::Scope* scope_ = nullptr;  // null: no further ranges
  std::uint64_t at_ = 0;
  std::unique_ptr<Download> stream_;  // stands at `at_`
  std::uint64_t streamed_until_ = 0;  // including a pending read
  std::deque<std::shared_ptr<BufferedRange>> ranges_;
  std::uint64_t running_ = 0;
};

class ParallelDownload final : public Download {
 public:
  ParallelDownload(std::unique_ptr<Download> first, ParallelSource source) {
    bytes = first->bytes;
    window_ = std::make_shared<RangeWindow>(std::move(first), std::move(source));
  }
  ~ParallelDownload() override { window_->abandon(); }
  net::Task<std::size_t> read(std::span<char> into) override { return window_->read(into); }
  void read_ahead(net::Scope& scope) override { window_->start(scope); }

 private:
  std::shared_ptr<RangeWindow> window_;
};

}  // namespace

std::unique_ptr<Download> in_parallel(std::unique_ptr<Download> first, ParallelSource source) {
  if (source.connections_max <= 1 || first->bytes < kParallelBytesMin) return first;
  return std::make_unique<ParallelDownload>(std::move(first), std::move(source));
}

}  // namespace kraken::backend
