#include "src/node/blobs/backends/backend_ranges.h"

#include "src/node/blobs/counters.h"
#include "src/node/blobs/receiving/ingest.h"

namespace kraken::blobs {
namespace {

constexpr std::uint64_t kKeptRangeBytesMax = 16 << 20;
constexpr std::size_t kKeptRangesMax = 2048;

}  // namespace

BackendRanges::BackendRanges(backend::Backend& backend, std::string key, std::uint64_t blob_bytes)
    : backend_(backend), key_(std::move(key)), budget_bytes_(std::max<std::uint64_t>(blob_bytes / 4, 1 << 20)) {}

net::Task<BackendRanges::Content> BackendRanges::read(std::uint64_t offset, std::uint64_t length) {
  return downloads_.run({offset, length}, find_or_download({offset, length}));
}

net::Task<BackendRanges::Content> BackendRanges::find_or_download(Range range) {
  const auto [offset, length] = range;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [kept, content] : recent_)
      if (kept == range) co_return content;
    if (length > std::min(budget_bytes_, kRangeBytesMax))
      co_return fail(Code::kTooLarge, "too much of the blob is read ahead of its fetch");
    budget_bytes_ -= length;
  }
  auto opened = co_await backend_.open_range(key_, offset, length);
  if (const std::scoped_lock lock(mutex_); !opened && opened.error().code == Code::kUnsupported) budget_bytes_ = 0;
  KR_CO_TRY(const auto object, std::move(opened));
  const auto content = std::make_shared<std::string>(length, '\0');
  KR_CO_TRY(const std::size_t bytes,
            co_await fill(*content, [&object](std::span<char> into) { return object->read(into); }));
  counters().refreshed_bytes.add(static_cast<double>(bytes));
  if (bytes != length) co_return fail(Code::kClosed, "the backend sent {} of {} bytes", bytes, length);

  const std::scoped_lock lock(mutex_);
  recent_.emplace_back(range, content);
  for (kept_bytes_ += length; kept_bytes_ > kKeptRangeBytesMax || recent_.size() > kKeptRangesMax; recent_.pop_front())
    kept_bytes_ -= recent_.front().second->size();
  co_return content;
}

}  // namespace kraken::blobs
