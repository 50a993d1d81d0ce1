#include "storage/blob/store.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <span>

#include "src/base/assert.h"
#include "src/base/hex.h"
#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/base/private_folder.h"
#include "src/base/rng.h"
#include "storage/blob/layout.h"
#include "storage/blob/syncer.h"

namespace kraken::blob {
namespace {

// Each has a window in the disk's queue: fewer leave the disk idle during a flush, and a sync of the log waits behind more.
constexpr std::size_t kSyncThreads = 3;
constexpr std::size_t kComparedMax = 1024;  // blobs of which is remembered what was compared

/// What must stay the same for a file's checked pieces to count.
struct FileState {
  dev_t device = 0;
  ino_t inode = 0;
  off_t bytes = 0;
  timespec modified{};
  timespec changed{};

  static Result<FileState> of(int fd) {
    struct stat status {};
    if (::fstat(fd, &status) != 0) return fail_errno(errno, "fstat");
    return FileState{status.st_dev, status.st_ino, status.st_size, status.st_mtim, status.st_ctim};
  }
  friend bool operator==(const FileState& a, const FileState& b) {
    const auto same = [](const timespec& x, const timespec& y) { return x.tv_sec == y.tv_sec && x.tv_nsec == y.tv_nsec; };
    return a.device == b.device && a.inode == b.inode && a.bytes == b.bytes && same(a.modified, b.modified) &&
           same(a.changed, b.changed);
  }
};

/// A missing directory must not look like a missing blob.
template <class T>
Result<T> of_disk(Result<T> result) {
  if (!result && result.error().code == Code::kNotFound) result.error().code = Code::kIo;
  return result;
}

bool name_is_safe(std::string_view name) {
  return !name.empty() && name.size() <= 128 && name.front() != '.' && std::ranges::all_of(name, [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '-';
  });
}

}  // namespace

struct Store::Compared {
  FileState file;
  std::uint64_t piece_length = 0;
  std::shared_ptr<PieceChecks> checks;
};

Store::Store(Options options)
    : options_(std::move(options)),
      ledger_(std::make_shared<Ledger>(options_.reserve_bytes, [path = options_.uploads_path] { return of_disk(file::disk_space(path)); })) {}
Store::~Store() = default;

Result<std::unique_ptr<Store>> Store::open(Options options) {
  KR_ASSERT(options.window_bytes > 0 && options.windows_max > 0 && options.flush_bytes > 0);
  std::unique_ptr<Store> store(new Store(std::move(options)));
  const Options& o = store->options_;
  KR_CHECK(file::make_private_folder(o.path));
  KR_CHECK(file::make_private_folder(o.uploads_path));
  struct stat blobs {};
  struct stat uploads {};
  if (::stat(o.path.c_str(), &blobs) != 0) return fail_errno(errno, fmt::format("stat {}", o.path.string()));
  if (::stat(o.uploads_path.c_str(), &uploads) != 0) return fail_errno(errno, fmt::format("stat {}", o.uploads_path.string()));
  if (blobs.st_dev != uploads.st_dev) {
    return fail(Code::kInvalidArgument,
                "{} and {} are on different filesystems, so uploads cannot be renamed into place; set blobs.path and blobs.uploads_path on one filesystem",
                o.path.string(), o.uploads_path.string());
  }
  KR_TRY(store->lock_, file::open(o.path / kLockFile, O_RDWR | O_CREAT));
  if (::flock(store->lock_.get(), LOCK_EX | LOCK_NB) != 0) {
    return fail(Code::kConflict, "the blob store {} is in use by another process; stop it, or set a different blobs.path",
                o.path.string());
  }
  KR_CHECK(store->load_id());
  if (o.sync) KR_CHECK(file::sync_folder(o.path.has_parent_path() ? o.path.parent_path() : std::filesystem::path(".")));
  KR_CHECK(store->remove_leftovers());
  KR_CHECK(store->ledger_->correct());
  store->syncer_ = std::make_unique<Syncer>(kSyncThreads, o);
  return store;
}

Result<> Store::load_id() {
  const std::filesystem::path path = options_.path / kStoreIdFile;
  auto stored = read_store_id(options_.path);
  if (stored) {
    id_ = *stored;
    return {};
  }
  if (stored.error().code != Code::kNotFound) return std::unexpected(std::move(stored).error());
  StoreId::Raw raw{};
  random_bytes(std::as_writable_bytes(std::span(raw)));
  id_ = StoreId(raw);
  id_is_new_ = true;
  return file::replace(path, id_.str() + "\n");
}

Result<> Store::remove_leftovers() {
  std::remove((options_.path / kRepairTemporary).c_str());
  std::error_code ec;
  std::size_t removed = 0;
  for (std::filesystem::directory_iterator at(options_.uploads_path, ec), end; !ec && at != end; at.increment(ec)) {
    std::error_code failed;
    std::filesystem::remove_all(at->path(), failed);
    if (failed) return fail_errno(failed.value(), fmt::format("remove leftover upload {}", at->path().string()));
    ++removed;
  }
  if (ec) return fail_errno(ec.value(), fmt::format("read directory {}", options_.uploads_path.string()));
  if (removed > 0) log::info("blob.leftover_uploads_removed", "path={} count={}", options_.uploads_path.string(), removed);
  return {};
}

std::filesystem::path Store::path_of(const Digest& digest) const {
  return blob_path(options_.path, digest);
}

Result<> Store::make_outer_folders(const std::filesystem::path& needed) {
  const std::scoped_lock lock(outer_mutex_);
  if (has_outer_folders_ && ::access(needed.c_str(), F_OK) == 0) return {};
  has_outer_folders_ = false;
  const auto folder = [this](unsigned outer) { return options_.path / fmt::format("{:02x}", outer); };
  for (unsigned outer = 0; outer <= UINT8_MAX; ++outer) KR_CHECK(file::make_folders(folder(outer)));
  // Also where they were there: a process that died may have made them without this.
  const auto synced = file::sync_folder(options_.path);
  // A second sync that succeeds would prove nothing, so the next try makes them anew. Those that hold something were synced before.
  for (unsigned outer = 0; !synced && outer <= UINT8_MAX; ++outer) ::rmdir(folder(outer).c_str());
  has_outer_folders_ = synced.has_value();
  return synced;
}

Result<> Store::make_folder_of(const Digest& digest) {
  {
    const std::scoped_lock lock(mutex_);
    if (folders_.test(digest.prefix())) return {};
  }
  const std::filesystem::path inner = path_of(digest).parent_path();
  if (options_.sync) KR_CHECK(make_outer_folders(inner.parent_path()));
  KR_CHECK(file::make_folders(inner));
  if (auto synced = options_.sync ? file::sync_folder(inner.parent_path()) : Result<>(); !synced) {
    ::rmdir(inner.c_str());  // as above
    return synced;
  }
  const std::scoped_lock lock(mutex_);
  folders_.set(digest.prefix());
  return {};
}

Result<> Store::check_writable() const {
  if (::access((options_.path / kStoreIdFile).c_str(), W_OK) != 0 && errno != EACCES) return of_disk<void>(fail_errno(errno, options_.path.string()));
  return file::check_writable(options_.uploads_path);
}

Result<std::unique_ptr<Upload>> Store::create_upload(std::string_view name, std::uint64_t expected_bytes, Reserve reserve) {
  auto claim = std::make_unique<Ledger::Claim>(*ledger_, reserve);
  KR_CHECK(claim->grow(expected_bytes));
  return create_claimed(name, std::move(claim));
}

Result<std::unique_ptr<Upload>> Store::create_claimed(std::string_view name, std::unique_ptr<Ledger::Claim> claim) {
  if (!name_is_safe(name)) return fail(Code::kInvalidArgument, "invalid upload name \"{:.80}\"", name);
  std::filesystem::path path = options_.uploads_path / name;
  KR_TRY(UniqueFd fd, of_disk(file::open(path, O_RDWR | O_CREAT | O_EXCL)));
  return std::unique_ptr<Upload>(new Upload(*this, std::move(path), std::move(fd), std::move(claim)));
}

Result<Blob> Store::open_blob(const Digest& digest) const {
  Hold hold = ledger_->open(digest);
  KR_TRY(UniqueFd fd, file::open(path_of(digest), O_RDONLY));
  KR_TRY(const std::uint64_t bytes, file::size(fd.get()));
  return Blob{.digest = digest, .hold = std::move(hold), .fd = std::move(fd), .bytes = bytes};
}

std::optional<std::string> Store::recent(const Digest& digest) const { return recent_.find(digest.hex(), WallTime()); }

void Store::keep_recent(const Digest& digest, int fd, std::uint64_t bytes) const {
  if (bytes > kSmallBytes || recent(digest)) return;
  std::string content(bytes, '\0');
  if (!file::read_at(fd, content, 0) || Digest::of(content) != digest) return;  // damage is for `verify` to report
  recent_.add(digest.hex(), std::move(content), WallTime::max(), WallTime());
}

Result<std::uint64_t> Store::size_of(const Digest& digest) const {
  struct stat status {};
  if (::stat(path_of(digest).c_str(), &status) != 0) return fail_errno(errno, fmt::format("blob {}", digest.str()));
  return static_cast<std::uint64_t>(status.st_size);
}

Result<WallTime> Store::read_at(const Digest& digest) const {
  struct stat status {};
  if (::stat(path_of(digest).c_str(), &status) != 0) return fail_errno(errno, fmt::format("blob {}", digest.str()));
  return WallTime(std::chrono::duration_cast<WallTime::duration>(std::chrono::seconds(status.st_atim.tv_sec)));
}

void Store::note_read(const Blob& blob) const {
  keep_recent(blob.digest, blob.fd.get(), blob.bytes);
  ledger_->note_read(blob.digest, system_clock().wall());
  struct stat status {};
  if (::fstat(blob.fd.get(), &status) != 0) return;
  const auto now = std::chrono::duration_cast<std::chrono::seconds>(system_clock().wall().time_since_epoch());
  if (now - std::chrono::seconds(status.st_atim.tv_sec) < kReadStep) return;
  const timespec times[] = {{.tv_sec = 0, .tv_nsec = UTIME_NOW}, {.tv_sec = 0, .tv_nsec = UTIME_OMIT}};
  ::futimens(blob.fd.get(), times);  // else it only seems to have been read longer ago
}

bool Store::has(const Digest& digest) const { return size_of(digest).has_value(); }

Result<> Store::remove_orphan(const Digest& digest) {
  const std::filesystem::path path = path_of(digest);
  const Hold removing = ledger_->remove(digest, size_of(digest).value_or(0));
  ::unlink(midstates_path(digest).c_str());
  if (::unlink(path.c_str()) != 0) return fail_errno(errno, fmt::format("remove {}", path.string()));
  doubt(digest);
  return {};
}

Result<> Store::remove(const Digest& digest) {
  KR_CHECK(remove_orphan(digest));
  return options_.sync ? file::sync_folder(path_of(digest).parent_path()) : Result<>{};
}

Result<> Store::set_aside(const Digest& digest) {
  const std::filesystem::path path = path_of(digest);
  std::filesystem::path aside = path;
  aside += ".damaged";
  ::unlink(midstates_path(digest).c_str());
  if (::rename(path.c_str(), aside.c_str()) != 0) return fail_errno(errno, fmt::format("rename {}", path.string()));
  ledger_->keep(digest);
  integrity_failures("blob").add();
  log::error("blob.damaged", "digest={} kept={}", digest.str(), aside.string());
  doubt(digest);
  return options_.sync ? file::sync_folder(path.parent_path()) : Result<>{};
}

void Store::remove_damaged(std::uint16_t first, std::uint16_t last, WallTime before) {
  for (unsigned outer = (first + 0xffU) >> 8; outer <= last >> 8U; ++outer) {  // each belongs to the range in which it starts
    std::error_code ec;
    for (std::filesystem::recursive_directory_iterator at(options_.path / fmt::format("{:02x}", outer), ec), end; !ec && at != end; at.increment(ec)) {
      struct stat status {};
      if (!at->path().native().ends_with(".damaged") || ::stat(at->path().c_str(), &status) != 0) continue;
      if (std::chrono::system_clock::from_time_t(status.st_ctim.tv_sec) < before) ::unlink(at->path().c_str());
    }
  }
}

std::unique_ptr<MidstateLog> Store::open_midstates(const Digest& digest) const {
  auto fd = file::open(midstates_path(digest), O_RDONLY);
  return fd ? std::make_unique<MidstateLog>(*std::move(fd)) : nullptr;
}

void Store::doubt(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  compared_.erase(digest);
}

Result<> Store::list(std::uint16_t from, std::uint16_t to,
                     const std::function<bool(const Digest&, std::uint64_t bytes)>& each) const {
  const auto prefix = [](std::string_view hex) {  // of two or four digits, the missing ones 0
    const std::string bytes = from_hex(hex).value_or("") + std::string(2, '\0');
    return static_cast<unsigned char>(bytes[0]) << 8 | static_cast<unsigned char>(bytes[1]);
  };
  const auto names = [](const std::filesystem::path& folder, std::size_t length) -> Result<std::vector<std::string>> {
    std::vector<std::string> found;
    std::error_code ec;
    for (std::filesystem::directory_iterator at(folder, ec), end; !ec && at != end; at.increment(ec)) {
      std::string name = at->path().filename().string();
      if (name.size() == length && from_hex(name)) found.push_back(std::move(name));
    }
    if (ec) return fail_errno(ec.value(), fmt::format("read directory {}", folder.string()));
    std::ranges::sort(found);
    return found;
  };
  KR_TRY(const auto outer, names(options_.path, 2));
  for (const std::string& first : outer) {
    if ((prefix(first) | 0xff) < from || prefix(first) > to) continue;
    KR_TRY(const auto inner, names(options_.path / first, 2));
    for (const std::string& second : inner) {
      if (prefix(first + second) < from || prefix(first + second) > to) continue;
      KR_TRY(const auto blobs, names(options_.path / first / second, 64));
      for (const std::string& hex : blobs) {
        const auto digest = Digest::from_hex(hex);
        const auto bytes = digest ? size_of(*digest) : Result<std::uint64_t>(fail(Code::kNotFound, "{}", hex));
        if (bytes && !each(*digest, *bytes)) return {};
      }
    }
  }
  return {};
}

Result<std::shared_ptr<PieceChecks>> Store::checks(const Blob& blob, const MetaInfo& metainfo) {
  KR_ASSERT(blob.digest == metainfo.digest);
  KR_TRY(const FileState now, FileState::of(blob.fd.get()));
  if (blob.bytes != metainfo.length || static_cast<std::uint64_t>(now.bytes) != metainfo.length) {
    return fail(Code::kCorrupt, "blob {}: the file has {} bytes, expected {}", blob.digest.str(), now.bytes,
                metainfo.length);
  }
  PieceChecks::without_readahead(blob.fd.get());
  const std::scoped_lock lock(mutex_);
  if (!compared_.contains(blob.digest) && compared_.size() >= kComparedMax) compared_.erase(compared_.begin());
  Compared& known = compared_[blob.digest];
  if (!known.checks || known.checks->damaged() || !(known.file == now) || known.piece_length != metainfo.piece_length)
    known = {.file = now, .piece_length = metainfo.piece_length, .checks = std::make_shared<PieceChecks>(metainfo)};
  return known.checks;
}

Result<> Store::verify(const Blob& blob, const MetaInfo& metainfo, std::uint64_t offset, std::uint64_t length) {
  KR_TRY(const std::shared_ptr<PieceChecks> compared, checks(blob, metainfo));
  const std::uint64_t end = offset + length;
  KR_ASSERT(end <= metainfo.length);
  for (std::uint64_t at = offset; at < end;) {
    const auto piece = static_cast<std::uint32_t>(at / metainfo.piece_length);
    const std::uint64_t until = std::min(end, metainfo.piece_offset(piece) + metainfo.piece_bytes(piece));
    // A sector that cannot be read is damage too: another holder has the bytes.
    if (const auto same = compared->make_ready(blob.fd.get(), at, until - at); !same)
      return fail(Code::kCorrupt, "blob {}: piece {} is corrupt: {}", blob.digest.str(), piece, same.error().detail);
    at = until;
  }
  return {};
}

}  // namespace kraken::blob
