#include "src/node/blobs/backends/resumed.h"

#include "src/base/backoff.h"

namespace kraken::blobs {
namespace {

constexpr std::uint32_t kBreaksMax = 5;       // in a row and without a byte
constexpr std::uint32_t kLateBreaksMax = 34;  // about two minutes, once this much would be lost:
constexpr std::uint64_t kWorthWaitingBytes = 4 << 20;
constexpr Backoff kAfterBreak{std::chrono::milliseconds(200), std::chrono::seconds(4)};

}  // namespace

net::Task<std::size_t> Resumed::read(std::span<char> into) {
  for (std::uint32_t breaks = 0;; ++breaks) {
    auto got = co_await try_read(into);
    if (got) {
      given_ += *got;
      co_return got;
    }
    download_.reset();
    const Code code = got.error().code;
    if (code == Code::kCancelled || code == Code::kNotFound || code == Code::kDenied ||
        breaks == (given_ < kWorthWaitingBytes ? kBreaksMax : kLateBreaksMax))
      co_return std::unexpected(backend::blamed(std::move(got).error()));
    const Duration paused = std::chrono::seconds(got.error().retry_after_s);
    KR_CO_CHECK(co_await net::sleep_for(std::clamp(paused, kAfterBreak.delay(breaks + 1), kAfterBreak.max)));
  }
}

net::Task<std::size_t> Resumed::try_read(std::span<char> into) {
  if (!download_) {
    KR_CO_TRY(download_, co_await open_(given_));
    allow_ranges();
  }
  co_return co_await download_->read(into);
}

}  // namespace kraken::blobs
