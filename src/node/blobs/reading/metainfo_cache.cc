#include "src/node/blobs/reading/metainfo_cache.h"

namespace kraken::blobs {

std::shared_ptr<const CachedMetaInfo> MetaInfoCache::get(const Digest& digest) const {
  return entries_.find(digest.hex(), WallTime()).value_or(nullptr);
}

std::shared_ptr<const CachedMetaInfo> MetaInfoCache::put(MetaInfo metainfo, std::vector<PieceHash> hashes) {
  auto made = std::make_shared<CachedMetaInfo>();
  made->json = metainfo.json();
  made->metainfo = std::move(metainfo);
  made->hashes = std::move(hashes);
  const std::scoped_lock lock(replacing_);
  auto known = get(made->metainfo.digest);
  if (known && made->hashes.empty() && made->metainfo.piece_length == known->metainfo.piece_length) return known;
  entries_.add(made->metainfo.digest.hex(), made, WallTime::max(), WallTime());
  return made;
}

}  // namespace kraken::blobs
