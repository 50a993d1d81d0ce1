#pragma once
// The agent's files, in stock's layout (facts §5.1, 5.4), so that an agent can be replaced in place:
//
//   <download_dir>/<aa>/<bb>/<64 hex>/data           a blob being fetched, full length, sparse
//                                     _torrentmeta   its metainfo, stock's JSON; of a growing blob only once it is whole
//                                     _status        a byte a piece: 0 missing, 1 here
//                                     _capability    shows neighbours that this agent may have it (p2p/capability.h); ours alone, and
//                                                    it stays with the blob
//                                     _midstates     what lets peers hash its pieces faster (storage/blob/midstate_log.h); the same
//   <cache_dir>/<aa>/<bb>/<64 hex>/data, _torrentmeta    the whole blob, its SHA-256 was checked; small blobs that came
//                                     straight from a holder have no _torrentmeta, and no peer is given them
//   <cache_dir>/_clean        left by a clean stop: the machine's boot id, then the blobs not verified since an unclean one
//
// Nothing is synced. After a stop that left no _clean of this boot, marked pieces are checked by their sums before they
// are used, and whole blobs by their SHA-256 before they are served. What a disk damages later is noticed as
// storage/blob/piece_checks.h says: the blob is then a part again, without metainfo, and the next download keeps the pieces that are right.
//
// Room is made by least recent use, as much as is needed and no more, and never by what is being read, given or fetched; a
// blob that would not fit even so gets a window (windows.cc). What was removed counts until it is closed.
// Last use is kept as the access time of `data`. How long a blob has been idle is counted by the process's monotonic clock, from
// its start on: a wall clock that jumps expires nothing.
// Threads: any; file work runs on the pool.

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/base/disk_amount.h"
#include "src/base/file.h"
#include "src/core/digest.h"
#include "src/core/metainfo.h"
#include "src/net/file_pool.h"
#include "src/p2p/piece_store.h"

namespace kraken::p2p {
class Scheduler;
}  // namespace kraken::p2p

namespace kraken::agent {

struct StorageOptions {
  std::filesystem::path download_dir;
  std::filesystem::path cache_dir;
  DiskAmount reserve = {};                       // of free disk; below, the least recently used blobs go
  Duration cache_ttl = std::chrono::hours(24);   // since the last use, or the start; 0: for ever
  Duration download_ttl = std::chrono::hours(24);
  std::uint64_t size_max = 0;                    // of all blobs, whole and in part; 0: no limit but the reserve
};

/// A whole blob, open for reading; it makes no room for others meanwhile, and stays readable when it is removed.
struct CachedBlob {
  std::shared_ptr<blob::PieceChecks> checks;
  std::shared_ptr<const char> reader;  // one of those who have it open
  std::shared_ptr<UniqueFd> fd;
  std::uint64_t bytes = 0;
};

class Storage final : public p2p::PieceStore {
 public:
  static Result<std::unique_ptr<Storage>> open(StorageOptions options, net::FilePool& pool);
  ~Storage() override;
  /// Who else has files of this store open: asked before something makes room, and told to close it. It outlives all calls.
  void attach(p2p::Scheduler& scheduler);

  net::Task<std::shared_ptr<p2p::Torrent>> find(Digest digest, std::string ns) override;
  net::Task<std::shared_ptr<p2p::Torrent>> create(const TorrentInfo& info, p2p::Medium medium) override;
  /// Manifests are cached without metainfo, and get it here.
  net::Task<MetaInfo> describe(Digest digest) override;

  /// nullopt: it is not here as a whole.
  net::Task<std::optional<CachedBlob>> open_cached(Digest digest);
  /// As PieceChecks::read, on the pool, however long that is busy.
  net::Task<std::size_t> read(int fd, blob::PieceChecks& checks, std::uint64_t offset, std::span<char> into);
  std::optional<std::uint64_t> cached_bytes(const Digest& digest) const;
  bool has_part(const Digest& digest) const;
  /// A small blob whose SHA-256 was checked; `metainfo` (may be null) lets it be given to peers. kDiskFull.
  net::Task<void> put(Digest digest, std::string bytes, std::shared_ptr<const MetaInfo> metainfo);
  /// Whole or part; nothing there is no error.
  net::Task<void> remove(Digest digest);
  /// By time to live, which is returned, and by reserve and size_max.
  net::Task<std::vector<Digest>> clean();
  /// Evicts until the reserve is free and size_max holds, or nothing evictable is left. Cheap if both hold.
  net::Task<void> enforce_limits();
  /// Why the cache could not be written at the last `enforce_limits`. Empty if it could.
  std::string failure() const;

  /// Whole blobs that peers can have; for announcing.
  std::vector<Digest> complete() const;
  net::Task<InfoHash> infohash(Digest digest);
  std::optional<std::uint64_t> size_max() const;
  std::uint64_t cached_total() const;

  /// Leaves the mark of a clean stop. Nothing may be called afterwards. May block.
  void close();

  struct Impl;

 private:
  explicit Storage(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<Impl> impl_;
};

}  // namespace kraken::agent
