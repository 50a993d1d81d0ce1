#pragma once
// Metainfo of the blobs that were asked for last, parsed and as JSON. Threads: any.

#include <memory>
#include <mutex>
#include <string>

#include "src/base/ttl_cache.h"
#include "src/core/digest.h"
#include "src/core/torrent_info.h"

namespace kraken::blobs {

struct CachedMetaInfo {
  MetaInfo metainfo;
  std::string json;
  std::vector<PieceHash> hashes;  // all, or none
  auto owned() const { return std::tie(metainfo.piece_sums, json, hashes); }
};

class MetaInfoCache {
 public:
  /// Null if it is not there.
  std::shared_ptr<const CachedMetaInfo> get(const Digest& digest) const;
  /// Without `hashes`, it keeps those that it has.
  std::shared_ptr<const CachedMetaInfo> put(MetaInfo metainfo, std::vector<PieceHash> hashes = {});

 private:
  std::mutex replacing_;
  TtlCache<std::shared_ptr<const CachedMetaInfo>> entries_{CacheKind::kMetaInfo};
};

}  // namespace kraken::blobs
