#include "storage/backend/continued_download.h"

#include <algorithm>

namespace kraken::backend {
namespace {

class ContinuedDownload final : public Download {
 public:
  ContinuedDownload(std::unique_ptr<Download> first, Reopen open, std::uint64_t total)
      : open_(std::move(open)), total_(total), part_(std::move(first)) {
    bytes = total;
    reopens_until = part_->reopens_until;
  }

  net::Task<std::size_t> read(std::span<char> into) override {
    if (given_ == total_) co_return 0;
    into = into.first(std::min<std::uint64_t>(into.size(), total_ - given_));
    KR_CO_TRY(std::size_t count, co_await part_->read(into));
    if (count == 0) {
      KR_CO_TRY(part_, co_await open_(given_));
      KR_CO_TRY(count, co_await part_->read(into));
    }
    if (count == 0) co_return fail(Code::kClosed, "the object ended {} bytes early", total_ - given_);
    given_ += count;
    co_return count;
  }

 private:
  const Reopen open_;
  const std::uint64_t total_;
  std::unique_ptr<Download> part_;
  std::uint64_t given_ = 0;
};

}  // namespace

net::Task<std::unique_ptr<Download>> open_whole(Reopen open, std::uint64_t length) {
  KR_CO_TRY(auto first, co_await open(0));
  const std::uint64_t sent = first->bytes.value_or(length);
  if (first->bytes_after == 0 || sent >= length) co_return first;
  const std::uint64_t total = std::min(length, sent + first->bytes_after);
  co_return std::make_unique<ContinuedDownload>(std::move(first), std::move(open), total);
}

}  // namespace kraken::backend
