#include "src/node/blobs/reading/hash_feed.h"

namespace kraken::blobs {

Result<> HashFeed::publish(TorrentInfo update) {
  if (const std::scoped_lock lock(mutex_); info_) {
    KR_CHECK(info_->extend(std::move(update)));
  } else {
    info_ = std::move(update);
  }
  changed_.notify();
  return {};
}

void HashFeed::end(Error error) {
  if (const std::scoped_lock lock(mutex_); !error_) error_ = std::move(error);
  changed_.notify();
}

std::uint32_t HashFeed::hashes() const {
  const std::scoped_lock lock(mutex_);
  return info_ ? info_->hashes_end() : 0;
}

net::Task<TorrentInfo> HashFeed::read(HashQuery query) {
  constexpr Duration kMoment = std::chrono::milliseconds(250);  // agents try another node after 500 ms
  const MonotonicTime deadline = system_clock().monotonic() + (query.waits ? kPollMax : kMoment);
  for (;;) {
    const std::uint64_t seen = changed_.version();
    const Duration left = deadline - system_clock().monotonic();
    {
      const std::scoped_lock lock(mutex_);
      const bool has_news = info_ && info_->hashes_end() > query.known;
      if (error_ && !(has_news && info_->hashes_end() == info_->metainfo.piece_count()))
        co_return std::unexpected(*error_);
      if (info_ && (has_news || !query.waits || !info_->growth || left <= Duration::zero()))
        co_return info_->after(query.known);
    }
    if (left <= Duration::zero()) co_return fail(Code::kPending, "the blob's size is not known yet");
    const auto waited = co_await changed_.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  }
}

}  // namespace kraken::blobs
