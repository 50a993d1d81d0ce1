#pragma once
// The files of a revision that is too large to import whole (docs/formats/files.md). Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/core/artifact/files.h"
#include "src/net/file_pool.h"
#include "src/net/single_flight.h"

namespace kraken::hub {

inline constexpr std::size_t kListingBytesMax = 64 << 20;
inline constexpr std::size_t kListedFilesMax = 500'000;

/// A client's request for one file may cause so many downloads from the hub.
inline constexpr std::size_t kFetchesPerRequest = 20;

using FilesPtr = std::shared_ptr<const artifact::Files>;

Result<std::string> format_listing(std::vector<artifact::File> files);
Result<std::vector<artifact::File>> parse_listing(std::string_view text);

/// The name of the part that has the small files near this line of a listing.
std::string group_around(std::size_t index);
/// Whether a file is one of those.
bool is_grouped(const artifact::File& file);
/// The files of a part: a group, or one file by its index. Empty if the listing has no such part.
std::vector<artifact::File> files_of_part(const artifact::Files& listing, std::string_view name);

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
