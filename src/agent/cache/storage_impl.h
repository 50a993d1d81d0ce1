#pragma once
// Storage::Impl, in parts: storage.cc (blobs and their files), room.cc (what makes room for what), windows.cc. Internal
// to src/agent.

#include <atomic>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "src/agent/cache/storage.h"
#include "src/net/event.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

/// Tells that somebody wrote to a file; that its disk went bad it does not tell.
struct FileStamp {
  std::uint64_t bytes = 0;
  std::int64_t written_ns = 0;
  std::int64_t changed_ns = 0;
  friend bool operator==(const FileStamp&, const FileStamp&) = default;
};

struct Storage::Impl {
  static constexpr std::size_t kClosingQueueMax = 256;

  struct Cached {
    std::uint64_t bytes = 0;
    std::int64_t used_at = 0;    // wall seconds, as on disk
    std::uint64_t last_use = 0;  // Impl::uses then; 0: none since the start
    MonotonicTime idle_since = system_clock().monotonic();
    bool trusted = true;
    bool shareable = false;                               // has metainfo
    std::shared_ptr<blob::PieceChecks> checks = nullptr;  // none until opened
    FileStamp stamp = {};                                 // of the file that `checks` are about
    std::shared_ptr<const char> readers = std::make_shared<const char>();
  };
  /// A download on the disk, or what is left of a damaged blob: that has no metainfo.
  struct Part {
    std::uint64_t bytes = 0;
    bool trusted = false;
    std::uint64_t last_use = 0;
    std::shared_ptr<blob::PieceChecks> checks = nullptr;
    std::weak_ptr<const p2p::Torrent> torrent = {};  // while somebody has it open
    std::int64_t changed_at = -1;                    // as clean() saw it last
    MonotonicTime idle_since{};
  };
  /// Space of the disk that was promised and is not taken yet. Given back with the object.
  class Claim {
   public:
    Claim(std::shared_ptr<Impl> store, std::uint64_t bytes) : store_(std::move(store)), bytes_(bytes) {}
    Claim(Claim&& other) noexcept : store_(std::move(other.store_)), bytes_(std::exchange(other.bytes_, 0)) {}
    Claim& operator=(Claim&&) = delete;
    ~Claim();
    /// It was taken. REQUIRES: the store's mutex is held.
    void settle() { store_->claimed -= std::exchange(bytes_, 0); }

   private:
    std::shared_ptr<Impl> store_;
    std::uint64_t bytes_;
  };

  Impl(StorageOptions with, net::FilePool& on) : options(std::move(with)), pool(on) {}

  // --- storage.cc
  Result<> load();
  /// Starts again with an empty cache if its directory was removed.
  Result<> restore_directories();
  Result<> probe();
  Result<std::shared_ptr<p2p::Torrent>> find(const std::shared_ptr<Impl>& self, const Digest& digest);
  Result<std::shared_ptr<p2p::Torrent>> open_part(const std::shared_ptr<Impl>& self, const Digest& digest);
  Result<std::shared_ptr<p2p::Torrent>> create(const std::shared_ptr<Impl>& self, const TorrentInfo& info, Claim claim);
  Result<MetaInfo> describe(const Digest& digest);
  std::uint64_t cached_total();
  Result<std::optional<CachedBlob>> open_cached(const Digest& digest);
  /// Whether nobody wrote to the file since it had this stamp.
  bool unchanged(const Digest& digest, int fd, const FileStamp& stamp);
  Result<> note_use(const Digest& digest, int fd);
  /// What its file is compared with from now on; null if it is not the blob.
  std::shared_ptr<blob::PieceChecks> begin_checks(const Digest& digest, int fd, std::uint64_t bytes,
                                                  bool trusted) const;
  Result<> put(const Digest& digest, const std::string& bytes, const MetaInfo* metainfo);
  Result<> adopt(const Digest& digest, std::uint64_t bytes, bool shareable, std::shared_ptr<blob::PieceChecks> checks,
                 const std::filesystem::path& from);
  /// A damaged blob becomes what create() finds and keeps the right pieces of.
  Result<> set_aside(const Digest& digest);
  Result<> remove(const Digest& digest);
  /// Beside the blob, whole or in part; nowhere if it has gone.
  Result<> keep_capability(const Digest& digest, const std::string& text);

  // --- room.cc
  /// Claims `bytes`, or says how many are missing for them.
  Result<std::uint64_t> claim(std::uint64_t bytes);
  /// What could be claimed without evicting.
  Result<std::uint64_t> unused_bytes();
  /// Who makes room for `missing` bytes. nullopt: not even all that may go are enough; with `or_all` those, then.
  std::optional<std::vector<Digest>> leaving(std::uint64_t missing, const std::set<Digest>& in_use, bool or_all);
  /// Removes what has had its time.
  Result<std::vector<Digest>> expire(const std::set<Digest>& in_use);
  /// REQUIRES: mutex is held.
  std::uint64_t held_bytes();
  void note_open(const std::shared_ptr<blob::PieceChecks>& checks, std::uint64_t bytes);

  const StorageOptions options;
  net::FilePool& pool;
  /// For closing files that were removed, so that it holds none of `pool`'s threads. When it is full the caller closes.
  net::FilePool closing{1, kClosingQueueMax, "closing"};
  std::atomic<p2p::Scheduler*> scheduler{nullptr};
  std::atomic<std::uint64_t> next_temporary{0};

  /// Held by jobs on the pool while they move, remove or allocate files, so that others see folders and free space as a
  /// whole. Taken before `mutex`.
  std::mutex disk;
  mutable std::mutex mutex;  // of all below; never held while a disk is waited for
  std::map<Digest, Cached> cached;
  std::map<Digest, Part> parts;
  std::vector<std::pair<std::weak_ptr<blob::PieceChecks>, std::uint64_t>> still_open;  // removed, and their bytes
  std::string failure;
  std::uint64_t claimed = 0;
  std::uint64_t window_memory = 0;
  net::Event window_closed;
  std::uint64_t uses = 0;
  bool making_room = false;  // one blob at a time, so that two do not drop the same others and both count on them
  net::Event room_made;
};

/// Claims room for `bytes`, for which others may have to go. kDiskFull where that is not enough. With `or_all` and no
/// bytes: only brings the store back to its limits, as far as it can.
net::Task<Storage::Impl::Claim> make_room(std::shared_ptr<Storage::Impl> impl, std::uint64_t bytes,
                                          bool or_all = false);

/// For a blob that is not cached.
net::Task<std::shared_ptr<p2p::Torrent>> make_window(std::shared_ptr<Storage::Impl> impl, const TorrentInfo& info,
                                                     p2p::Medium medium);

}  // namespace kraken::agent
