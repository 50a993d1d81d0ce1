#include "src/blobs/backends/backend_ranges.h"

#include "src/blobs/receiving/ingest.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kKeptRangeBytesMax = 16 << 20;
constexpr std::size_t kKeptRangesMax = 2048;

}  // namespace

BackendRanges::BackendRanges(backend::Backend& backend, std::string key, std::uint64_t blob_bytes)
    : backend_(backend), key_(std::move(key)), budget_bytes_(std::max<std::uint64_t>(blob_bytes / 4, 1 << 20)) {}

net::Task<std::shared_ptr<const std::string>> BackendRanges::read(std::uint64_t offset, std::uint64_t length) {
  std::shared_ptr<Range> range;
  bool is_new = false;
  {
    const std::scoped_lock lock(mutex_);
    const auto found = std::ranges::find_if(
        recent_, [&](const auto& one) { return one->offset == offset && one->content.size() == length; });
    is_new = found == recent_.end();
    if (is_new && length > std::min(budget_bytes_, kRangeBytesMax))
      co_return fail(Code::kTooLarge, "too much of the blob is read ahead of its fetch");
    range = is_new ? recent_.emplace_back(std::make_shared<Range>(offset, std::string(length, '\0'))) : *found;
    budget_bytes_ -= is_new ? length : 0;
    kept_bytes_ += is_new ? length : 0;
    for (; kept_bytes_ > kKeptRangeBytesMax || recent_.size() > kKeptRangesMax; recent_.pop_front())
      kept_bytes_ -= recent_.front()->content.size();
  }
  if (is_new) {
    range->result = co_await download(*range);
    range->ended.count_down();
  }
  KR_CO_CHECK(co_await range->ended.wait(std::chrono::minutes(1)));
  if (range->result) co_return std::shared_ptr<const std::string>(range, &range->content);
  const std::scoped_lock lock(mutex_);
  kept_bytes_ -= std::erase(recent_, range) * length;
  if (range->result.error().code == Code::kUnsupported) budget_bytes_ = 0;
  co_return std::unexpected(range->result.error());
}

net::Task<void> BackendRanges::download(Range& range) {
  KR_CO_TRY(const auto object, co_await backend_.open_range(key_, range.offset, range.content.size()));
  KR_CO_TRY(const std::size_t bytes,
            co_await fill(range.content, [&object](std::span<char> into) { return object->read(into); }));
  if (bytes != range.content.size())
    co_return fail(Code::kClosed, "the backend sent {} of {} bytes", bytes, range.content.size());
  co_return Result<>();
}

}  // namespace kraken::blobs
