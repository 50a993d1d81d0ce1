#pragma once
// Content-addressable files: the bytes of blobs, and of uploads on their way to become blobs (design §5 "Blobs").
//
//   <path>/store_id              32 hex digits, random, made at the first open: the store's name in the metadata
//   <path>/<hh>/<hh>/<64 hex>    a blob: whole, its SHA-256 was checked before it got this name, synced
//   <path>/<hh>/<hh>/<64 hex>.damaged   a blob that failed a check; never served, kept for the operator
//   <path>/<hh>/<hh>/<64 hex>.midstates   optional, and removed with its blob (midstate_log.h)
//   <uploads_path>/<name>        an upload in progress; every one found at open is removed
//
// A name under <path> exists only after the file's bytes and then the folder were synced (Options::sync). The store knows
// nothing of records, holders and locks: whoever places or removes a blob holds the digest's lock (src/node/blobs/locks.h).
// Threads: Store any; an Upload has one user at a time. Everything here may block: never call it on a loop.

#include <atomic>
#include <bitset>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/base/file.h"
#include "src/base/ttl_cache.h"
#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/metainfo.h"
#include "src/core/midstates.h"
#include "src/core/store_id.h"
#include "storage/blob/ledger.h"
#include "storage/blob/midstate_log.h"
#include "storage/blob/piece_checks.h"

namespace kraken::blob {

struct Options {
  std::filesystem::path path;
  std::filesystem::path uploads_path;  // on the same filesystem as `path`
  /// The space that stays free (ledger.h).
  std::uint64_t reserve_bytes = 0;
  /// False for agents, which verify after an unclean stop instead.
  bool sync = true;
  /// A written window of this size is sent to the disk while the next one comes.
  std::uint64_t window_bytes = 8u << 20;
  /// `append` waits while so many windows of its upload are on their way to the disk, and `shared_windows_max` of all uploads.
  std::uint32_t windows_max = 8;
  /// So a push comes at the speed of the network though the disk is slower, and its copies can begin sooner.
  std::uint32_t shared_windows_max = 32;
  /// The disk's own cache is flushed whenever an upload has grown by so much.
  std::uint64_t flush_bytes = 32u << 20;
};

/// An open blob. Stays readable after the blob was removed or set aside.
struct Blob {
  Digest digest;
  Hold hold;  // goes after the descriptor
  UniqueFd fd;
  std::uint64_t bytes = 0;
};

/// Consecutive pieces that are in an upload's file already, and have matched their piece hashes.
struct VerifiedPieces {
  struct Piece {
    std::uint64_t bytes = 0;
    std::uint32_t sum = 0;
  };
  std::vector<Piece> pieces = {};
  std::optional<Digest> digest = std::nullopt;  // if they end the blob: all pieces together prove it
};

class Store;
struct Writeback;  // of one upload
class Syncer;      // of one store

/// The bytes of one upload: written, summed and hashed in the order in which they come. Removed with the
/// object unless it was placed.
class Upload {
 public:
  ~Upload();
  Upload(const Upload&) = delete;
  Upload& operator=(const Upload&) = delete;

  /// The bytes will be named by their SHA-512: hashed in the same pass. Later than the first of them it changes nothing.
  void expect_sha512();
  /// It will most likely not be placed here: nothing more is hurried to the disk, so most of that never gets there. `place` still syncs
  /// it all. May be called on a loop.
  void expect_to_pass_on();
  /// The blob's metainfo is made elsewhere: `piece_sums` will not be called. REQUIRES: no byte has come.
  void expect_no_sums() { summer_.reset(); }
  /// Its space. Any thread.
  Ledger::Claim& claim() { return *claim_; }
  /// kDiskFull if it exceeds the claim, and no more space is free. After an error nothing more can be appended.
  Result<> append(std::string_view bytes);
  /// The halves of `append`. One thread may write while another hashes what was written, in the same order.
  Result<> write(std::string_view bytes);
  void hash(std::string_view bytes);
  /// As `append`, without reading the bytes. REQUIRES: nothing was appended; their midstates are in the log.
  Result<> adopt(const VerifiedPieces& verified);
  std::uint64_t bytes() const { return bytes_; }
  /// Of what was hashed, and for what will be. Any thread.
  const std::shared_ptr<Midstates>& midstates() const { return midstates_; }
  /// Of what was hashed. Any thread.
  const std::shared_ptr<MidstateLog>& midstate_log() const { return log_; }
  /// Ends the upload: kDigestMismatch (with both digests) if the bytes are not `expected`'s. May be asked again after a
  /// mismatch. Does not wait for the disk.
  Result<> finish(const Digest& expected);
  /// The SHA-256 of the bytes whose SHA-512 is `name`, else kDigestMismatch; ends the upload, which is then to be finished with it.
  /// Where that was not expected, they are read once more. REQUIRES: name.is_sha512().
  Result<Digest> sha256_of(const DigestName& name);
  bool finished() const { return finished_.has_value(); }
  /// Sums for pieces of this length; see PieceSummer::finish for which lengths can be asked for.
  std::vector<std::uint32_t> piece_sums(std::uint64_t piece_length) const { return summer_->finish(piece_length); }
  /// For reading what was written so far, any thread.
  int fd() const;
  /// The first step of `place`, which may come before `Arrive`. REQUIRES: finished.
  Result<> sync();
  /// Syncs the file, renames it to its digest's name (over a file that is there already: these bytes were just checked)
  /// and syncs the folders. After a failed sync nothing is under that name, and the next call writes the bytes anew. Repeating it is
  /// harmless. REQUIRES: finished, the digest's lock held, and its `Arrive` (or record) acknowledged
  /// (lifecycle §3).
  Result<> place();

 private:
  friend class Store;
  Upload(Store& store, std::filesystem::path path, UniqueFd fd, std::unique_ptr<Ledger::Claim> claim);
  /// Extends the claim to so many bytes, unless it has them. Returns its size.
  Result<std::uint64_t> claim_until(std::uint64_t end);
  /// Marks the upload as broken, until the caller has succeeded.
  Result<> begin_append();
  /// Counts bytes that are in the file, and hands over each full window.
  Result<> advance(std::uint64_t bytes);
  /// Allocates the file up to `allocate_until`, and writes the bytes.
  Result<> write_claimed(std::string_view bytes, std::uint64_t allocate_until);
  /// Gives [handed_bytes_, bytes()) to the disk.
  Result<> hand_over();
  Result<> sync_bytes();
  Result<> write_anew();
  /// Ends the bytes: the first call computes their digest.
  Result<> end();
  /// Reads the file from its beginning, in order.
  Result<> read_back(const std::function<Result<>(std::string_view part, std::uint64_t offset)>& each) const;

  Store& store_;
  std::filesystem::path path_;
  const std::unique_ptr<Ledger::Claim> claim_;  // these two go after the descriptor
  Hold hold_;                                   // once it is placed
  std::uint64_t handed_bytes_ = 0;  // on their way to the disk, or there
  std::uint64_t allocated_bytes_ = 0;  // what of them lies behind the end is given back with the last byte
  std::shared_ptr<Writeback> writeback_;
  std::uint64_t bytes_ = 0;
  const std::shared_ptr<Midstates> midstates_ = std::make_shared<Midstates>(Midstates::kSpansMax);
  const std::shared_ptr<MidstateLog> log_ = std::make_shared<MidstateLog>(path_.string().append(MidstateLog::kSuffix));
  BlobHasher sha_{midstates_, [this](const Sha256State& state) { log_->append(state); }};
  std::optional<PieceSummer> summer_{std::in_place};
  std::optional<Sha512> sha512_;        // where it was expected before the first byte
  std::optional<DigestName> name512_;   // of all bytes, once asked
  std::optional<Digest> digest_;    // of all bytes, once asked
  std::optional<Digest> finished_;
  bool broken_ = false;
  bool placed_ = false;
  bool passes_on_ = false;
  bool is_synced_ = false;  // for the next `place`
  bool lost_ = false;  // a sync of the file or its folder failed, so what is on the disk is not known
};

class Store {
 public:
  static constexpr Duration kReadStep = std::chrono::seconds(2);

  /// Makes the folders, reads or makes the id and removes leftover uploads. kInvalidArgument: the two paths are on
  /// different filesystems. kConflict: another process has the store open.
  static Result<std::unique_ptr<Store>> open(Options options);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  const StoreId& id() const { return id_; }
  /// It was made by this open, so no record can name it yet.
  bool id_is_new() const { return id_is_new_; }

  /// `name`: [0-9a-zA-Z.-]+, not in use. `expected_bytes` is 0 where unknown. kDiskFull below the reserve. The store must
  /// outlive the upload.
  Result<std::unique_ptr<Upload>> create_upload(std::string_view name, std::uint64_t expected_bytes, Reserve reserve = Reserve::kKept);
  /// The same with space that the caller has got from `ledger()`.
  Result<std::unique_ptr<Upload>> create_claimed(std::string_view name, std::unique_ptr<Ledger::Claim> claim);

  /// Makes the folder of a blob durable. `Upload::place` does it unless it was done before.
  Result<> make_folder_of(const Digest& digest);

  /// kNotFound where there is no such file.
  Result<Blob> open_blob(const Digest& digest) const;
  /// A blob of up to kSmallBytes that was placed or read lately, checked against its digest then; its file may have gone since.
  /// From memory, so this alone may be called on a loop.
  std::optional<std::string> recent(const Digest& digest) const;
  static constexpr std::uint64_t kSmallBytes = 32u << 10;
  Result<std::uint64_t> size_of(const Digest& digest) const;
  bool has(const Digest& digest) const;
  /// When its bytes were last given to somebody, within kReadStep. Kept as the file's access time.
  Result<WallTime> read_at(const Digest& digest) const;
  /// For `read_at` and `recent`.
  void note_read(const Blob& blob) const;
  /// kNotFound where there is no such file. Synced. REQUIRES: the digest's lock, and the right to (lifecycle §3 "Holder").
  Result<> remove(const Digest& digest);
  /// The same without the sync, for a file that has no record: if a power cut brings it back, the scrub finds it.
  Result<> remove_orphan(const Digest& digest);
  /// Renames the file out of what is served.
  Result<> set_aside(const Digest& digest);
  /// Removes the files that were set aside before that time, of the digests whose first 16 bits are in [first, last].
  void remove_damaged(std::uint16_t first, std::uint16_t last, WallTime before);
  /// In order of digest; stops when `each` answers false.
  Result<> list(const std::function<bool(const Digest&, std::uint64_t bytes)>& each) const { return list(0, 0xffff, each); }
  /// Only those whose first 16 bits are in [first, last].
  Result<> list(std::uint16_t first, std::uint16_t last,
                const std::function<bool(const Digest&, std::uint64_t bytes)>& each) const;

  /// What of the file was compared by now: one object for all who give its bytes, as long as inode, size and times of the
  /// file stay the same and nothing in it is damaged. kCorrupt where its length is another. REQUIRES: metainfo is the blob's.
  Result<std::shared_ptr<PieceChecks>> checks(const Blob& blob, const MetaInfo& metainfo);
  /// [offset, offset + length) may go out as it lies in the page cache: what was not compared yet, or has left memory since, is
  /// read and compared with its pieces' sums. kCorrupt names the first bad piece.
  Result<> verify(const Blob& blob, const MetaInfo& metainfo, std::uint64_t offset, std::uint64_t length);

  /// Null if the blob has none.
  std::unique_ptr<MidstateLog> open_midstates(const Digest& digest) const;
  std::filesystem::path midstates_path(const Digest& digest) const { return path_of(digest) += MidstateLog::kSuffix; }
  /// For temporary files, which the next `open` removes.
  const std::filesystem::path& temporary_directory() const { return options_.uploads_path; }

  /// The next verify reads every piece again: somebody found one damaged.
  void doubt(const Digest& digest);

  /// May be called on a loop.
  Ledger& ledger() const { return *ledger_; }
  /// kIo: its directory is gone or cannot be written.
  Result<> check_writable() const;
  std::filesystem::path path_of(const Digest& digest) const;

 private:
  friend class Upload;
  struct Compared;
  explicit Store(Options options);
  Result<> load_id();
  Result<> remove_leftovers();
  /// Makes all 256 of them with one sync, unless `needed` is known to be durable.
  Result<> make_outer_folders(const std::filesystem::path& needed);
  void keep_recent(const Digest& digest, int fd, std::uint64_t bytes) const;

  Options options_;
  const std::shared_ptr<Ledger> ledger_;
  StoreId id_{};
  bool id_is_new_ = false;
  UniqueFd lock_;
  std::unique_ptr<Syncer> syncer_;
  mutable TtlCache<std::string> recent_{CacheKind::kSmallBlobs};
  std::mutex outer_mutex_;
  bool has_outer_folders_ = false;  // guarded by outer_mutex_
  std::mutex mutex_;  // all below
  std::bitset<65536> folders_;  // by the digest's first 16 bits: known to be there, durably
  std::unordered_map<Digest, Compared> compared_;
};

}  // namespace kraken::blob
