#include "src/blobs/backends/resumed.h"

namespace kraken::blobs {
namespace {

constexpr int kBreaksMax = 5;  // in a row and without a byte
constexpr Duration kAfterBreak = std::chrono::milliseconds(200);

}  // namespace

net::Task<std::size_t> Resumed::read(std::span<char> into) {
  for (int breaks = 0;; ++breaks) {
    auto got = co_await try_read(into);
    if (got) {
      given_ += *got;
      co_return got;
    }
    download_.reset();
    const Code code = got.error().code;
    if (code == Code::kCancelled || code == Code::kNotFound || code == Code::kDenied || breaks == kBreaksMax)
      co_return got;
    KR_CO_CHECK(co_await net::sleep_for(kAfterBreak * (1 << breaks)));
  }
}

net::Task<std::size_t> Resumed::try_read(std::span<char> into) {
  if (!download_) {
    KR_CO_TRY(download_, co_await open_(given_));
  }
  co_return co_await download_->read(into);
}

}  // namespace kraken::blobs
