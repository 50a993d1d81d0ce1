#include "src/agent/cache/storage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "src/agent/cache/layout.h"
#include "src/agent/cache/storage_impl.h"
#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/base/private_folder.h"

namespace kraken::agent {

using namespace std::chrono_literals;
namespace fs = std::filesystem;
using blob::PieceChecks;

namespace {

constexpr std::int64_t kTouchSeconds = 300;  // last use is written at most so often, as stock does
constexpr Duration kPoolPause = 10ms;

std::int64_t wall_seconds() {
  return std::chrono::duration_cast<std::chrono::seconds>(system_clock().wall().time_since_epoch()).count();
}

Result<FileStamp> stamp_of(int fd) {
  struct stat status{};
  if (::fstat(fd, &status) != 0) return fail_errno(errno, "fstat");
  const auto ns = [](const timespec& time) { return time.tv_sec * std::int64_t{1'000'000'000} + time.tv_nsec; };
  return FileStamp{static_cast<std::uint64_t>(status.st_size), ns(status.st_mtim), ns(status.st_ctim)};
}

/// A file of so many zeros whose place on the disk is taken now, so that free space tells the truth while it fills.
Result<> allocate(int fd, std::uint64_t bytes) {
  const auto length = static_cast<off_t>(bytes);
  // Only if need be: ext4 writes a file that was ever emptied to the disk when it is closed, and whoever closes it
  // waits.
  KR_TRY(const std::uint64_t before, file::size(fd));
  if (before > 0 && ::ftruncate(fd, 0) != 0) return fail_errno(errno, "truncating a file");
  if (bytes == 0 || ::fallocate(fd, 0, 0, length) == 0) return {};
  if (errno != EOPNOTSUPP && errno != ENOSYS) return fail_errno(errno, "allocating disk space for a blob");
  if (::ftruncate(fd, length) != 0) return fail_errno(errno, "allocating disk space for a blob");
  return {};
}

/// Pulls go on without the cache after these.
bool is_disk_failure(const Error& error) {
  return error.code == Code::kIo || error.code == Code::kDiskFull || error.code == Code::kNotFound;
}

class StoredTorrent final : public p2p::Torrent {
 public:
  StoredTorrent(std::shared_ptr<Storage::Impl> store, TorrentInfo info, std::shared_ptr<PieceChecks> checks,
                UniqueFd fd, UniqueFd status, Bitfield have, bool finished, std::string capability = {})
      : store_(std::move(store)),
        name_(info.swarm()),
        is_growing_(info.growth.has_value()),
        infohash_(info.infohash()),
        metainfo_(std::move(info.metainfo)),
        checks_(std::move(checks)),
        fd_(std::move(fd)),
        status_(std::move(status)),
        have_(std::move(have)),
        finished_(finished),
        capability_(std::move(capability)),
        log_(open_midstates(folder_of(finished ? store_->options.cache_dir : store_->options.download_dir, name_),
                            metainfo_, !finished)) {}

  const MetaInfo& metainfo() const override { return metainfo_; }
  const InfoHash& infohash() const override { return infohash_; }
  int fd() const override { return fd_.get(); }
  PieceChecks* checks() const override { return checks_.get(); }
  Bitfield have() const override { return have_; }
  bool finished() const override { return finished_; }
  blob::MidstateLog* midstate_log() const override { return log_.get(); }
  Result<> mark(std::uint32_t first, std::uint32_t count) override {
    return file::write_at(status_.get(), std::string(count, '\1'), first);
  }
  Result<> finish() override {
    const fs::path folder = folder_of(store_->options.download_dir, name_);
    if (is_growing_) {
      MetaInfo whole = metainfo_;
      for (std::uint32_t piece = 0; piece < whole.piece_count(); ++piece)
        whole.piece_sums[piece] = checks_->sum_of(piece).value_or(0);
      KR_CHECK(write_metainfo(folder, whole));
    }
    KR_CHECK(store_->adopt(metainfo_.digest, metainfo_.length, true, checks_, folder));
    if (const std::scoped_lock lock(store_->mutex); name_ != metainfo_.digest) store_->parts.erase(name_);
    finished_ = true;
    // Closing the removed file gives its block back, which may wait for all that the disk has yet to write. The
    // client's last piece must not.
    store_->closing.post([status = std::move(status_)] {});
    return {};
  }
  Result<> discard() override { return store_->remove(name_); }
  std::string capability() const override { return capability_; }
  Result<> keep_capability(const std::string& text) override { return store_->keep_capability(name_, text); }

 private:
  std::shared_ptr<Storage::Impl> store_;
  const Digest name_;  // of its directory while it is downloaded
  const bool is_growing_;
  InfoHash infohash_;
  MetaInfo metainfo_;
  std::shared_ptr<PieceChecks> checks_;  // outlives fd_: who finds it gone knows that the file is closed
  UniqueFd fd_;
  UniqueFd status_;
  Bitfield have_;
  std::atomic<bool> finished_;
  const std::string capability_;
  const std::unique_ptr<blob::MidstateLog> log_;  // may be null
};

}  // namespace

Result<> Storage::Impl::load() {
  KR_CHECK(file::make_private_folder(options.download_dir));
  KR_CHECK(file::make_private_folder(options.cache_dir));
  const StopMark mark = take_stop_mark(options.cache_dir);
  const auto trusted = [&](const Digest& digest) { return mark.clean && !mark.doubted.contains(digest); };
  walk(options.cache_dir, [&](const fs::path& folder, const Digest& digest) {
    struct stat data{};
    if (::stat((folder / kDataName).c_str(), &data) != 0) return;
    std::error_code ec;
    cached[digest] = {.bytes = static_cast<std::uint64_t>(data.st_size),
                      .used_at = data.st_atim.tv_sec,
                      .trusted = trusted(digest),
                      .shareable = fs::exists(folder / kMetaName, ec)};
  });
  walk(options.download_dir, [&](const fs::path& folder, const Digest& digest) {
    struct stat data{};
    const bool there = ::stat((folder / kDataName).c_str(), &data) == 0;
    parts[digest] = {.bytes = there ? static_cast<std::uint64_t>(data.st_size) : 0, .trusted = trusted(digest)};
  });
  std::error_code ec;
  for (const auto& entry : fs::directory_iterator(options.download_dir, ec))
    if (entry.path().filename().string().starts_with("tmp-")) fs::remove_all(entry.path(), ec);
  log::info("agent.storage_opened", "blobs={} parts={} clean={}", cached.size(), parts.size(), mark.clean);
  return {};
}

Result<> Storage::Impl::restore_directories() {
  std::scoped_lock on_disk(disk);
  for (const fs::path* directory : {&options.cache_dir, &options.download_dir}) {
    if (std::error_code ec; fs::exists(*directory, ec) || ec) continue;
    KR_CHECK(file::make_private_folder(*directory));
    log::warn("agent.cache_removed", "path={} what=\"created the directory again\"", directory->string());
    std::scoped_lock lock(mutex);
    directory == &options.cache_dir ? cached.clear() : parts.clear();
  }
  return {};
}

Result<> Storage::Impl::probe() {
  auto written = restore_directories();
  if (written) written = file::check_writable(options.download_dir);
  if (written) written = file::check_writable(options.cache_dir);
  std::scoped_lock lock(mutex);
  failure = written ? "" : written.error().detail;
  return written;
}

Result<> Storage::Impl::remove(const Digest& digest) {
  std::scoped_lock on_disk(disk);
  {
    std::scoped_lock lock(mutex);
    if (const auto blob = cached.find(digest); blob != cached.end()) note_open(blob->second.checks, blob->second.bytes);
    if (const auto part = parts.find(digest); part != parts.end()) note_open(part->second.checks, part->second.bytes);
    cached.erase(digest);
    parts.erase(digest);
  }
  for (const fs::path& top : {options.cache_dir, options.download_dir}) {
    std::error_code ec;
    fs::remove_all(folder_of(top, digest), ec);
    if (ec) return fail(Code::kIo, "removing {}: {}", digest.str(), ec.message());
    remove_empty_parent(top, digest);
  }
  return {};
}

Result<> Storage::Impl::keep_capability(const Digest& digest, const std::string& text) {
  std::scoped_lock on_disk(disk);
  for (const fs::path& top : {options.download_dir, options.cache_dir}) {
    const fs::path folder = folder_of(top, digest);
    std::error_code ec;
    if (!fs::exists(folder / kDataName, ec)) continue;
    KR_TRY(const UniqueFd fd, file::open(folder / kCapabilityName, O_WRONLY | O_CREAT | O_TRUNC, 0600));
    return file::write_at(fd.get(), text, 0);
  }
  return {};
}

Result<> Storage::Impl::set_aside(const Digest& digest) {
  std::scoped_lock on_disk(disk);
  std::uint64_t bytes = 0;
  {
    std::scoped_lock lock(mutex);
    const auto found = cached.find(digest);
    if (found == cached.end()) return {};
    bytes = found->second.bytes;
    cached.erase(found);
  }
  integrity_failures("blob").add();
  log::warn("agent.blob_damaged", "digest={} corrupt pieces will be downloaded again", digest.str());
  const fs::path from = folder_of(options.cache_dir, digest);
  const fs::path to = folder_of(options.download_dir, digest);
  std::error_code ec;
  fs::remove(from / kMetaName, ec);  // it may be what is wrong
  fs::remove_all(to, ec);
  KR_CHECK(file::make_folders(to.parent_path()));
  if (::rename(from.c_str(), to.c_str()) != 0) return fail_errno(errno, "moving a corrupt blob out of the cache");
  std::scoped_lock lock(mutex);
  parts[digest] = {.bytes = bytes, .last_use = ++uses};
  return {};
}

std::shared_ptr<PieceChecks> Storage::Impl::begin_checks(const Digest& digest, int fd, std::uint64_t bytes,
                                                         bool trusted) const {
  const auto metainfo = read_metainfo(folder_of(options.cache_dir, digest), digest);
  const bool usable = metainfo && metainfo->length == bytes;
  auto checks = usable ? std::make_shared<PieceChecks>(*metainfo) : std::make_shared<PieceChecks>(bytes);
  if ((!trusted || !usable) && !checks->verify(fd, digest)) return nullptr;
  return checks;
}

bool Storage::Impl::unchanged(const Digest& digest, int fd, const FileStamp& stamp) {
  const auto now = stamp_of(fd);
  if (now && *now == stamp) return true;
  // Or its use was being noted.
  std::scoped_lock on_disk(disk);
  const auto after = stamp_of(fd);
  std::scoped_lock lock(mutex);
  const auto found = cached.find(digest);
  return after && found != cached.end() && found->second.stamp == *after;
}

Result<> Storage::Impl::note_use(const Digest& digest, int fd) {
  std::scoped_lock on_disk(disk);
  KR_TRY(const FileStamp before, stamp_of(fd));
  const timespec times[2] = {{0, UTIME_NOW}, {0, UTIME_OMIT}};
  (void)::futimens(fd, times);
  KR_TRY(const FileStamp after, stamp_of(fd));
  std::scoped_lock lock(mutex);
  if (const auto found = cached.find(digest); found != cached.end() && found->second.stamp == before)
    found->second.stamp = after;
  return {};
}

Result<std::optional<CachedBlob>> Storage::Impl::open_cached(const Digest& digest) {
  Cached seen;
  bool touch = false;
  {
    std::scoped_lock lock(mutex);
    const auto found = cached.find(digest);
    if (found == cached.end()) return std::optional<CachedBlob>{};
    found->second.idle_since = system_clock().monotonic();
    found->second.last_use = ++uses;
    const std::int64_t now = wall_seconds();
    touch = std::abs(now - found->second.used_at) > kTouchSeconds;  // the clock may have gone back
    if (touch) found->second.used_at = now;
    seen = found->second;
  }
  const auto damaged = [&]() -> Result<std::optional<CachedBlob>> {
    KR_CHECK(set_aside(digest));
    return std::optional<CachedBlob>{};
  };
  if (seen.checks && seen.checks->damaged()) return damaged();
  auto fd = file::open(folder_of(options.cache_dir, digest) / kDataName, O_RDONLY);
  if (!fd && fd.error().code == Code::kNotFound) {
    std::scoped_lock lock(mutex);
    cached.erase(digest);
    return std::optional<CachedBlob>{};
  }
  if (!fd) return std::unexpected(fd.error());
  PieceChecks::without_readahead(fd->get());
  if (!seen.checks || !seen.trusted || !unchanged(digest, fd->get(), seen.stamp)) {
    if (seen.checks) seen.checks->doubt();  // for those who have it open
    KR_TRY(const FileStamp stamp, stamp_of(fd->get()));
    seen.checks = begin_checks(digest, fd->get(), seen.bytes, seen.trusted);
    if (!seen.checks) return damaged();
    std::scoped_lock lock(mutex);
    if (const auto found = cached.find(digest); found != cached.end()) {
      found->second.trusted = true;
      found->second.checks = seen.checks;
      found->second.stamp = stamp;
    }
  }
  if (touch) KR_CHECK(note_use(digest, fd->get()));
  return CachedBlob{std::move(seen.checks), std::move(seen.readers), std::make_shared<UniqueFd>(*std::move(fd)),
                    seen.bytes};
}

Result<std::shared_ptr<p2p::Torrent>> Storage::Impl::find(const std::shared_ptr<Impl>& self, const Digest& digest) {
  KR_TRY(auto whole, open_cached(digest));
  if (!whole) return open_part(self, digest);
  auto metainfo = read_metainfo(folder_of(options.cache_dir, digest), digest);
  if (!metainfo) return fail(Code::kNotFound, "no cached metainfo for blob {}", digest.str());
  if (metainfo->length != whole->bytes)
    return fail(Code::kCorrupt, "blob {} has {} bytes, but its metainfo specifies {}", digest.str(), whole->bytes,
                metainfo->length);
  const Bitfield all(metainfo->piece_count(), true);
  return std::make_shared<StoredTorrent>(self, TorrentInfo{*std::move(metainfo)}, std::move(whole->checks),
                                         std::move(*whole->fd), UniqueFd(), all, true);
}

Result<MetaInfo> Storage::Impl::describe(const Digest& digest) {
  constexpr std::uint64_t kOnePieceMax = 4 << 20;
  const fs::path folder = folder_of(options.cache_dir, digest);
  std::scoped_lock on_disk(disk);
  if (auto stored = read_metainfo(folder, digest)) return stored;
  KR_TRY(const std::string content, file::read_all(folder / kDataName, kOnePieceMax));
  const MetaInfo made = make_metainfo(content, kOnePieceMax);
  if (made.digest != digest) return fail(Code::kCorrupt, "blob {} is corrupt on disk", digest.str());
  KR_CHECK(write_metainfo(folder, made));
  return made;
}

Result<std::shared_ptr<p2p::Torrent>> Storage::Impl::open_part(const std::shared_ptr<Impl>& self,
                                                               const Digest& digest) {
  bool trusted = false;
  {
    std::scoped_lock lock(mutex);
    const auto found = parts.find(digest);
    if (found == parts.end()) return fail(Code::kNotFound, "blob {} is not in the cache", digest.str());
    trusted = found->second.trusted && !(found->second.checks && found->second.checks->damaged());
  }
  const fs::path folder = folder_of(options.download_dir, digest);
  const auto useless = [&](std::string_view why) {
    log::warn("agent.part_useless", "digest={} reason={}", digest.str(), why);
    (void)remove(digest);
    return fail(Code::kNotFound, "the partial download of {} is unusable", digest.str());
  };
  auto metainfo = read_metainfo(folder, digest);
  if (!metainfo && metainfo.error().code == Code::kNotFound)
    return std::unexpected(std::move(metainfo).error());  // create() looks at what is there
  if (!metainfo) return useless(metainfo.error().detail);
  auto fd = file::open(folder / kDataName, O_RDWR);
  if (!fd) return useless(fd.error().detail);
  auto status = file::open(folder / kStatusName, O_RDWR | O_CREAT, 0644);
  if (!status) return useless(status.error().detail);
  KR_TRY(const std::uint64_t bytes, file::size(fd->get()));
  if (bytes != metainfo->length) return useless("wrong file size");

  PieceChecks::without_readahead(fd->get());
  auto checks = std::make_shared<PieceChecks>(*metainfo);
  Bitfield have(metainfo->piece_count());
  std::string marks(metainfo->piece_count(), '\0');
  KR_TRY(const std::size_t read, file::read_at(status->get(), marks, 0));
  std::uint32_t lost = 0;
  for (std::uint32_t piece = 0; piece < read; ++piece) {
    if (marks[piece] != 1) continue;
    if (!trusted && !checks->compare(fd->get(), piece)) {
      ++lost;
      KR_CHECK(file::write_at(status->get(), std::string_view("\0", 1), piece));
      continue;
    }
    have.set(piece);
  }
  log::info("agent.part_opened", "digest={} pieces={} of={} lost={}", digest.str(), have.count(), have.size(), lost);
  auto torrent = std::make_shared<StoredTorrent>(self, TorrentInfo{*std::move(metainfo)}, checks, *std::move(fd),
                                                 *std::move(status), std::move(have), false, read_capability(folder));
  std::scoped_lock lock(mutex);
  parts[digest] = {
      .bytes = bytes, .trusted = true, .last_use = ++uses, .checks = std::move(checks), .torrent = torrent};
  return torrent;
}

Result<std::shared_ptr<p2p::Torrent>> Storage::Impl::create(const std::shared_ptr<Impl>& self, const TorrentInfo& info,
                                                            Claim claim) {
  const MetaInfo& metainfo = info.metainfo;
  const Digest digest = info.swarm();
  const fs::path folder = folder_of(options.download_dir, digest);
  auto checks = info.growth ? std::make_shared<PieceChecks>(metainfo.length, metainfo.piece_length)
                            : std::make_shared<PieceChecks>(metainfo);
  UniqueFd fd;
  bool has_remains = false;
  {
    std::scoped_lock on_disk(disk);
    KR_CHECK(file::make_folders(folder));
    KR_TRY(fd, file::open(folder / kDataName, O_RDWR | O_CREAT, 0644));
    KR_TRY(const std::uint64_t before, file::size(fd.get()));
    has_remains = before > 0 && before == metainfo.length;
    if (auto allocated = has_remains ? Result<>{} : allocate(fd.get(), metainfo.length); !allocated) {
      std::error_code ec;
      fs::remove_all(folder, ec);
      remove_empty_parent(options.download_dir, digest);
      return std::unexpected(std::move(allocated).error());
    }
    std::scoped_lock lock(mutex);
    parts[digest] = {.bytes = metainfo.length, .trusted = true, .last_use = ++uses, .checks = checks};
    claim.settle();
  }
  PieceChecks::without_readahead(fd.get());
  Bitfield have(metainfo.piece_count());
  std::string marks(metainfo.piece_count(), '\0');
  for (std::uint32_t piece = 0; has_remains && piece < have.size(); ++piece) {
    if (!checks->compare(fd.get(), piece)) continue;
    have.set(piece);
    marks[piece] = 1;
  }
  if (has_remains) log::info("agent.part_kept", "digest={} pieces={} of={}", digest.str(), have.count(), have.size());
  KR_TRY(auto status, file::open(folder / kStatusName, O_RDWR | O_CREAT | O_TRUNC, 0644));
  KR_CHECK(file::write_at(status.get(), marks, 0));
  // The metainfo comes last: a folder without it has nothing that anybody relies on.
  if (!info.growth) KR_CHECK(write_metainfo(folder, metainfo));
  auto torrent =
      std::make_shared<StoredTorrent>(self, TorrentInfo{metainfo, info.growth}, std::move(checks), std::move(fd),
                                      std::move(status), std::move(have), false, read_capability(folder));
  std::scoped_lock lock(mutex);
  if (const auto found = parts.find(digest); found != parts.end()) found->second.torrent = torrent;
  return torrent;
}

Result<> Storage::Impl::adopt(const Digest& digest, std::uint64_t bytes, bool shareable,
                              std::shared_ptr<PieceChecks> checks, const fs::path& from) {
  const fs::path folder = folder_of(options.cache_dir, digest);
  const fs::path part = folder_of(options.download_dir, digest);
  std::scoped_lock on_disk(disk);
  KR_CHECK(file::make_folders(folder.parent_path()));
  std::error_code ec;
  fs::remove(from / kStatusName, ec);
  if (::rename(from.c_str(), folder.c_str()) != 0) {
    if (errno != EEXIST && errno != ENOTEMPTY) return fail_errno(errno, "moving a blob to the cache");
    fs::remove_all(from, ec);  // it is there already, whole
    checks = nullptr;
  }
  FileStamp stamp;
  if (checks) {
    KR_TRY(const UniqueFd fd, file::open(folder / kDataName, O_RDONLY));
    KR_TRY(stamp, stamp_of(fd.get()));
  }
  bool has_remains = false;
  {
    std::scoped_lock lock(mutex);
    const auto found = parts.find(digest);
    has_remains = found != parts.end() && from != part && found->second.torrent.expired();
    if (found != parts.end()) parts.erase(found);
    cached[digest] = {.bytes = bytes,
                      .used_at = wall_seconds(),
                      .last_use = ++uses,
                      .shareable = shareable,
                      .checks = std::move(checks),
                      .stamp = stamp};
  }
  if (has_remains) fs::remove_all(part, ec);
  if (const auto swarm = Digest::from_hex(from.filename().string())) remove_empty_parent(options.download_dir, *swarm);
  return {};
}

Result<> Storage::Impl::put(const Digest& digest, const std::string& bytes, const MetaInfo* metainfo) {
  const fs::path temporary = options.download_dir / fmt::format("tmp-{}", next_temporary++);
  const auto write = [&]() -> Result<> {
    KR_CHECK(file::make_folders(temporary));
    KR_TRY(auto fd, file::open(temporary / kDataName, O_WRONLY | O_CREAT | O_TRUNC, 0644));
    KR_CHECK(file::write_at(fd.get(), bytes, 0));
    if (metainfo != nullptr) KR_CHECK(write_metainfo(temporary, *metainfo));
    return adopt(digest, bytes.size(), metainfo != nullptr, nullptr, temporary);
  };
  auto written = write();
  std::error_code ec;
  if (!written) fs::remove_all(temporary, ec);
  return written;
}

// --- the tasks around it

Result<std::unique_ptr<Storage>> Storage::open(StorageOptions options, net::FilePool& pool) {
  auto impl = std::make_shared<Impl>(std::move(options), pool);
  KR_CHECK(impl->load());
  return std::unique_ptr<Storage>(new Storage(std::move(impl)));
}

Storage::~Storage() = default;

void Storage::attach(p2p::Scheduler& scheduler) { impl_->scheduler = &scheduler; }

net::Task<std::shared_ptr<p2p::Torrent>> Storage::find(Digest digest, std::string) {
  auto impl = impl_;
  {
    std::scoped_lock lock(impl->mutex);
    if (!impl->cached.contains(digest) && !impl->parts.contains(digest))
      co_return fail(Code::kNotFound, "blob {} is not in the cache", digest.str());
  }
  auto job = [impl, digest] { return impl->find(impl, digest); };
  auto torrent = co_await impl->pool.run(job);
  if (!torrent && is_disk_failure(torrent.error())) torrent.error().code = Code::kNotFound;
  co_return torrent;
}

net::Task<std::shared_ptr<p2p::Torrent>> Storage::create(const TorrentInfo& info, p2p::Medium medium) {
  auto impl = impl_;
  if (!failure().empty()) medium = p2p::Medium::kMemory;
  if (medium == p2p::Medium::kAny) {
    // What is left of it has its place already.
    auto claim = co_await make_room(impl, has_part(info.swarm()) ? 0 : info.metainfo.length);
    auto job = [&] { return impl->create(impl, info, *std::move(claim)); };
    decltype(job()) torrent;
    if (claim)
      torrent = co_await impl->pool.run(job);
    else
      torrent = std::unexpected(claim.error());
    if (torrent || !is_disk_failure(torrent.error())) co_return torrent;
    if (torrent.error().code != Code::kDiskFull) medium = p2p::Medium::kMemory;
  }
  co_return co_await make_window(impl, info, medium);
}

net::Task<MetaInfo> Storage::describe(Digest digest) {
  if (!cached_bytes(digest)) co_return fail(Code::kNotFound, "blob {} is not in the cache", digest.str());
  co_return co_await impl_->pool.run([impl = impl_, digest] { return impl->describe(digest); });
}

net::Task<std::optional<CachedBlob>> Storage::open_cached(Digest digest) {
  auto impl = impl_;
  {
    std::scoped_lock lock(impl->mutex);
    if (!impl->cached.contains(digest)) co_return std::optional<CachedBlob>{};
  }
  auto job = [impl, digest] { return impl->open_cached(digest); };
  auto blob = co_await impl->pool.run(job);
  if (blob || !is_disk_failure(blob.error())) co_return blob;
  log::warn("agent.blob_unreadable", "digest={} error=\"{}\"", digest.str(), blob.error().detail);
  co_return std::nullopt;
}

net::Task<std::size_t> Storage::read(int fd, PieceChecks& checks, std::uint64_t offset, std::span<char> into) {
  auto impl = impl_;
  for (;;) {
    auto job = [fd, &checks, offset, into] { return checks.read(fd, offset, into); };
    auto bytes = co_await impl->pool.run(job);
    if (bytes || bytes.error().code != Code::kOverloaded) co_return bytes;
    KR_CO_CHECK(co_await net::sleep_for(kPoolPause));
  }
}

std::optional<std::uint64_t> Storage::cached_bytes(const Digest& digest) const {
  std::scoped_lock lock(impl_->mutex);
  const auto found = impl_->cached.find(digest);
  if (found == impl_->cached.end()) return std::nullopt;
  return found->second.bytes;
}

bool Storage::has_part(const Digest& digest) const {
  std::scoped_lock lock(impl_->mutex);
  return impl_->parts.contains(digest);
}

net::Task<void> Storage::put(Digest digest, std::string bytes, std::shared_ptr<const MetaInfo> metainfo) {
  auto impl = impl_;
  KR_CO_TRY(const auto claim, co_await make_room(impl, bytes.size()));
  auto job = [impl, digest, bytes = std::move(bytes), metainfo] { return impl->put(digest, bytes, metainfo.get()); };
  co_return co_await impl->pool.run(std::move(job));
}

net::Task<void> Storage::remove(Digest digest) {
  auto impl = impl_;
  auto job = [impl, digest] { return impl->remove(digest); };
  co_return co_await impl->pool.run(job);
}

net::Task<std::vector<Digest>> Storage::clean() {
  auto impl = impl_;
  std::set<Digest> in_use;
  if (p2p::Scheduler* const scheduler = impl->scheduler.load(); scheduler != nullptr) {
    KR_CO_TRY(in_use, co_await scheduler->in_use());
  }
  auto job = [impl, &in_use] { return impl->expire(in_use); };
  KR_CO_TRY(auto gone, co_await impl->pool.run(job));
  KR_CO_CHECK(co_await enforce_limits());
  co_return gone;
}

std::string Storage::failure() const {
  std::scoped_lock lock(impl_->mutex);
  return impl_->failure;
}

net::Task<void> Storage::enforce_limits() {
  KR_CO_CHECK(co_await impl_->pool.run([impl = impl_] { return impl->probe(); }));
  const auto claim = co_await make_room(impl_, 0, true);
  if (!claim && claim.error().code != Code::kDiskFull) co_return std::unexpected(claim.error());
  co_return Result<>{};
}

std::vector<Digest> Storage::complete() const {
  std::scoped_lock lock(impl_->mutex);
  std::vector<Digest> all;
  for (const auto& [digest, blob] : impl_->cached)
    if (blob.shareable && blob.trusted && !(blob.checks && blob.checks->damaged())) all.push_back(digest);
  return all;
}

net::Task<InfoHash> Storage::infohash(Digest digest) {
  auto impl = impl_;
  auto job = [impl, digest]() -> Result<InfoHash> {
    KR_TRY(const auto metainfo, read_metainfo(folder_of(impl->options.cache_dir, digest), digest));
    return metainfo.infohash();
  };
  co_return co_await impl->pool.run(job);
}

std::optional<std::uint64_t> Storage::size_max() const {
  return impl_->options.size_max == 0 ? std::nullopt : std::optional(impl_->options.size_max);
}

std::uint64_t Storage::cached_total() const { return impl_->cached_total(); }

std::uint64_t Storage::Impl::cached_total() {
  std::scoped_lock lock(mutex);
  std::uint64_t total = 0;
  for (const auto& [digest, entry] : cached) total += entry.bytes;
  return total;
}

void Storage::close() {
  std::set<Digest> doubted;
  const auto damaged = [](const auto& entry) { return entry.checks && entry.checks->damaged(); };
  {
    std::scoped_lock lock(impl_->mutex);
    for (const auto& [digest, blob] : impl_->cached)
      if (!blob.trusted || damaged(blob)) doubted.insert(digest);
    for (const auto& [digest, part] : impl_->parts)
      if (!part.trusted || damaged(part)) doubted.insert(digest);
  }
  auto written = leave_stop_mark(impl_->options.cache_dir, doubted);
  if (!written) log::warn("agent.no_clean_mark", "error={}", written.error().to_string());
}

}  // namespace kraken::agent
