#pragma once
// The files of a revision that is too large to import whole (docs/formats/files.md). Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/core/artifact/files.h"
#include "src/net/file_pool.h"
#include "src/net/single_flight.h"

namespace kraken::hub {

inline constexpr std::size_t kListingBytesMax = 64 << 20;
inline constexpr std::size_t kListedFilesMax = 500'000;

using FilesPtr = std::shared_ptr<const artifact::Files>;

Result<std::string> format_listing(std::vector<artifact::File> files);
Result<std::vector<artifact::File>> parse_listing(std::string_view text);

/// Keeps the last few in memory.
class Listings {
 public:
  using Read = std::function<net::Task<std::string>(Digest)>;

  /// `pool` outlives it.
  explicit Listings(net::FilePool& pool) : pool_(pool) {}

  /// The files that the manifest of a listing stands for.
  net::Task<FilesPtr> expand(artifact::Files manifest, Read read);

 private:
  net::Task<FilesPtr> load(std::string key, artifact::Files manifest, Read read);

  net::FilePool& pool_;
  net::SingleFlight<std::string, FilesPtr> loads_{32};
  TtlCache<FilesPtr> recent_{CacheKind::kHubListings};
};

}  // namespace kraken::hub
