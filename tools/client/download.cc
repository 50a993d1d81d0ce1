#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>

#include "src/base/file.h"
#include "storage/backend/http_service.h"
#include "tools/client/leftovers.h"
#include "tools/client/transfer.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kChunkBytes = 1 << 20;

class FileDownload {
 public:
  FileDownload(const Transfer& transfer, const artifact::File& file, Present found)
      : transfer_(transfer), file_(file), found_(found) {}

  net::Task<> run() {
    const bool was_there = found_ == Present::kSame;
    if (!was_there) {
      KR_CO_CHECK(co_await pool_.run([this] { return open_partial(0); }));
      auto fetched = co_await fetch();
      if (!fetched && fetched.error().code == Code::kDigestMismatch && has_resumed_) {
        KR_CO_CHECK(co_await pool_.run([this] { return open_partial(O_TRUNC); }));
        fetched = co_await fetch();
      }
      KR_CO_CHECK(fetched);
    }
    co_return co_await pool_.run([&]() -> Result<> {
      KR_CHECK(was_there ? keep() : publish());
      transfer_.observer.done(file_, was_there);
      return {};
    });
  }

 private:
  Result<> keep() const {
    KR_TRY(const UniqueFd fd, file::open(path_, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
    return set_mode(fd.get());
  }

  Result<> set_mode(int fd) const {
    struct stat status{};
    if (::fstat(fd, &status) != 0) return fail_errno(errno, "stat");
    if (((status.st_mode & S_IXUSR) != 0) == file_.is_executable) return {};
    const mode_t plain = status.st_mode & 0666;
    // On a network share, the options of the mount may decide the mode of every file.
    if (::fchmod(fd, file_.is_executable ? plain | (plain & 0444) >> 2 : plain) == 0 || !file_.is_executable) return {};
    if (errno != EPERM && errno != EACCES && errno != ENOTSUP && errno != ENOSYS) return fail_errno(errno, "chmod");
    transfer_.observer.note(file_.path + " is not executable: the file system does not let this user change its mode");
    return {};
  }

  Result<> open_partial(int flags) {
    KR_TRY(fd_, file::open(partial_, O_RDWR | O_CREAT | O_NOFOLLOW | flags, 0666));
    hasher_ = Sha256();
    KR_TRY(offset_, hash_file(fd_.get(), hasher_));
    has_resumed_ = offset_ > 0;
    // A file that cannot fit fails now, and not after an hour.
    const auto space = file::disk_space(transfer_.root);
    if (space && space->total_bytes > 0 && space->available_bytes + offset_ < file_.bytes)
      return fail(Code::kDiskFull, "not enough disk space: {} more bytes are needed, and {} has {}",
                  file_.bytes - offset_, transfer_.root.string(), space->available_bytes);
    return {};
  }

  net::Task<> fetch() {
    KR_CO_CHECK(co_await with_retries(offset_, [this] { return receive_rest(); }));
    if (offset_ == file_.bytes && hasher_.peek() == file_.digest) co_return Result<>();
    co_return fail(Code::kDigestMismatch, "digest mismatch: the {} bytes received do not match {} and were discarded",
                   offset_, file_.digest);
  }

  net::Task<> receive_rest() {
    transfer_.observer.begin(file_.digest, offset_);
    if (offset_ >= file_.bytes) co_return Result<>();
    auto get = transfer_.registry.request(http::Method::kGet, "blobs/" + file_.digest.str());
    if (offset_ > 0) get.headers.set("Range", fmt::format("bytes={}-", offset_));
    has_resumed_ = has_resumed_ || offset_ > 0;
    KR_CO_TRY(auto response, co_await transfer_.registry.send(std::move(get), "blob " + file_.digest.str()));
    const std::uint64_t skipped = response.status == 206 ? 0 : offset_;
    KR_CO_TRY(const auto body, co_await backend::body_of(std::move(response), skipped));
    std::string buffer(std::min(file_.bytes, kChunkBytes), '\0');
    while (offset_ <= file_.bytes) {
      KR_CO_TRY(const std::size_t bytes, co_await body->read(buffer));
      if (bytes == 0) break;
      KR_CO_CHECK(co_await pool_.run([&] { return append({buffer.data(), bytes}); }));
    }
    co_return Result<>();
  }

  Result<> append(std::string_view bytes) {
    KR_CHECK(file::write_at(fd_.get(), bytes, offset_));
    hasher_.update(bytes);
    offset_ += bytes.size();
    transfer_.observer.moved(file_.digest, bytes.size());
    return {};
  }

  Result<> publish() {
    KR_CHECK(set_mode(fd_.get()));
    mark_as_pulled(fd_.get(), transfer_.registry.repository(), file_);
    KR_CHECK(file::sync(fd_.get()));
    fd_.reset();  // An SMB server may refuse to rename an open file.
    if (found_ != Present::kForeign && present_at(transfer_, file_) == Present::kForeign)
      return fail(Code::kAlreadyExists, "it was written by someone else during the pull, and is kept");
    KR_CHECK(file::make_folders(path_.parent_path()));
    if (::rename(partial_.c_str(), path_.c_str()) != 0) return fail_errno(errno, "rename to " + path_.string());
    return {};
  }

  const Transfer& transfer_;
  net::FilePool& pool_ = transfer_.registry.pool();
  const artifact::File& file_;
  const Present found_;
  const fs::path path_ = transfer_.root / file_.path;
  const fs::path partial_ = transfer_.root / kPartialDirectory / Digest::of(file_.digest.hex() + file_.path).hex();
  UniqueFd fd_;
  Sha256 hasher_;
  std::uint64_t offset_ = 0;
  bool has_resumed_ = false;
};

net::Task<> download_file(const Transfer& transfer, const artifact::File& file, Present found) {
  FileDownload download(transfer, file, found);
  const auto result = co_await download.run();
  co_return result ? result : std::unexpected(result.error().within(file.path));
}

/// The directories between the root and the files. None may be a link, which could lead anywhere.
Result<std::set<fs::path>> directories_of(const fs::path& root, const std::vector<artifact::File>& files) {
  std::set<fs::path> directories{root / kPartialDirectory};
  for (const artifact::File& file : files) {
    const fs::path path = file.path;
    if (*path.begin() == kPartialDirectory)
      return fail(Code::kInvalidArgument, "the path \"{}\" is reserved", file.path);
    for (fs::path above = path.parent_path(); !above.empty(); above = above.parent_path())
      directories.insert(root / above);
  }
  for (const fs::path& directory : directories)
    if (std::error_code absent; fs::is_symlink(directory, absent))
      return fail(Code::kInvalidArgument, "{} is a symbolic link, which may leave the directory; remove it",
                  directory.string());
  directories.erase(root / kPartialDirectory);
  return directories;
}

}  // namespace

Result<UniqueFd> Transfer::lock() const {
  KR_CHECK(file::make_folders(root));
  KR_TRY(UniqueFd lock, file::open(root, O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return fail(Code::kUnavailable, "another pull is writing to {}; wait for it to finish", root.string());
  return lock;
}

Result<Survey> Transfer::survey(std::vector<artifact::File> files) const {
  KR_CHECK(directories_of(root, files));
  Survey found;
  for (artifact::File& file : files)
    if (found.present.emplace(file.path, Present::kNothing).second) found.files.push_back(std::move(file));
  observer.step("the existing files to be checked");
  const auto look_at = [&](const artifact::File& file) -> Result<> {
    found.present.at(file.path) = present_at(*this, file);
    return {};
  };
  KR_CHECK(for_each_file(registry, found.files, [&](const artifact::File& file) {
    return registry.pool().run([&look_at, &file] { return look_at(file); });
  }));
  return found;
}

Result<> Transfer::download(Survey found) const {
  KR_TRY(const auto directories, directories_of(root, found.files));
  KR_CHECK(file::make_folders(root / kPartialDirectory));
  for (const artifact::File& file : found.files) observer.add_total(file.bytes);
  observer.step("data");
  const auto result = for_each_file(registry, found.files, [&](const artifact::File& file) {
    return download_file(*this, file, found.present.at(file.path));
  });
  std::error_code not_removed;
  if (result || !result.error().retryable()) fs::remove_all(root / kPartialDirectory, not_removed);
  KR_CHECK(result);
  for (const fs::path& directory : directories) KR_CHECK(file::sync_folder(directory));
  return file::sync_folder(root);
}

}  // namespace kraken::client
