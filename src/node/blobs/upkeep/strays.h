#pragma once
// Files that no record names: the copy of a fetch that failed, or one that was placed after the commit. They take
// space like cached blobs, so eviction treats them as such. Threads: one at a time; `walk` and `list` may block.

#include <set>
#include <vector>

#include "src/node/metadata/blob_rows.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

/// Whether the record does without that store's file. The only good copy of required content is not spare.
bool is_spare(const metadata::BlobFound& found, const StoreId& store);

class Strays {
 public:
  explicit Strays(const blob::Store& store) : store_(store) {}

  bool contains(const Digest& digest) const { return digests_.contains(digest); }
  void forget(const Digest& digest) { digests_.erase(digest); }
  void add(const Digest& digest);
  /// Adds every file whose digest does not have one of these hashes.
  Result<> walk(std::vector<std::size_t> named);
  /// Lists them as evictable, and forgets those that are gone.
  void list(blob::Survey& survey, const std::set<Digest>& pinned);

 private:
  const blob::Store& store_;
  std::set<Digest> digests_;
};

}  // namespace kraken::blobs
