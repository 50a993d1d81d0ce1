#include "src/node/blobs/reading/metainfo_cache.h"

namespace kraken::blobs {

std::shared_ptr<const CachedMetaInfo> MetaInfoCache::get(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(digest);
  if (found == entries_.end()) return nullptr;
  order_.splice(order_.begin(), order_, found->second.used);
  return found->second.value;
}

std::shared_ptr<const CachedMetaInfo> MetaInfoCache::put(MetaInfo metainfo, std::vector<PieceHash> hashes) {
  const Digest digest = metainfo.digest;
  auto made = std::make_shared<CachedMetaInfo>();
  made->json = metainfo.json();
  made->metainfo = std::move(metainfo);
  made->hashes = std::move(hashes);
  const std::size_t bytes = made->json.size() + made->metainfo.piece_sums.size() * 4 + made->hashes.size() * sizeof(PieceHash) + 512;
  const std::scoped_lock lock(mutex_);
  if (const auto found = entries_.find(digest); found != entries_.end()) {
    if (made->hashes.empty() && made->metainfo.piece_length == found->second.value->metainfo.piece_length) return found->second.value;
    bytes_ -= found->second.bytes;
    order_.erase(found->second.used);
    entries_.erase(found);
  }
  order_.push_front(digest);
  entries_.emplace(digest, Entry{made, bytes, order_.begin()});
  bytes_ += bytes;
  while (bytes_ > bytes_max_ && order_.size() > 1) {
    const auto last = entries_.find(order_.back());
    bytes_ -= last->second.bytes;
    entries_.erase(last);
    order_.pop_back();
  }
  return made;
}

}  // namespace kraken::blobs
