#pragma once
// Files that no record names: the copy of a fetch that failed, or one that was placed after the commit. They take
// space like cached blobs, so eviction treats them as such. Threads: one loop.

#include <functional>
#include <set>
#include <vector>

#include "src/net/file_pool.h"
#include "src/node/blobs/service.h"
#include "src/node/metadata/client.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

/// Decides whether a store's file may go without a backend being asked.
struct StrayRules {
  StoreId store;
  Orphans orphans = Orphans::kStay;
  bool takes_arriving = false;

  static StrayRules current(const metadata::Client& metadata, const StoreId& store, Orphans orphans);
  /// False for required content, whose surplus copies only the scrubber removes.
  bool is_spare(const metadata::BlobFound& found) const;
};

class Strays {
 public:
  /// `orphans` may block.
  Strays(const blob::Store& store, metadata::Client& metadata, net::FilePool& pool, std::function<Orphans()> orphans)
      : store_(store), metadata_(metadata), pool_(pool), orphans_(std::move(orphans)) {}

  bool contains(const Digest& digest) const { return digests_.contains(digest); }
  void forget(const Digest& digest) { digests_.erase(digest); }
  void add(const Digest& digest);
  net::Task<StrayRules> rules();
  /// Adds every file whose digest does not have one of these hashes.
  net::Task<> walk(std::vector<std::size_t> named);
  /// Lists the spare ones as evictable, and forgets those that are gone or have been recorded.
  net::Task<> list(blob::Survey& survey, const std::set<Digest>& pinned);

 private:
  const blob::Store& store_;
  metadata::Client& metadata_;
  net::FilePool& pool_;
  const std::function<Orphans()> orphans_;
  std::set<Digest> digests_;
};

}  // namespace kraken::blobs
