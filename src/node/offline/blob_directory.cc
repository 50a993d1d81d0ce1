#include "src/node/offline/blob_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/blob/layout.h"
#include "storage/blob/midstate_log.h"

namespace kraken::offline {
namespace {

constexpr std::size_t kBufferBytes = 256 << 10;

Result<> check_call(int result, std::string_view action, const fs::path& path) {
  return result == 0 ? Result<>() : fail_errno(errno, fmt::format("{} {}", action, path.string()));
}

Result<> read_verified(const fs::path& path, const Digest& digest, std::optional<int> copy_to) {
  KR_TRY(const UniqueFd source, file::open(path, O_RDONLY | O_NONBLOCK));
  ::fcntl(source.get(), F_SETFL, O_NOATIME);  // eviction goes by the access time; only owners may keep it
  std::string buffer(kBufferBytes, '\0');
  Sha256 hash;
  for (std::uint64_t offset = 0;; offset += buffer.size()) {
    KR_TRY(const std::size_t count, file::read_at(source.get(), buffer, offset));
    const std::string_view bytes(buffer.data(), count);
    hash.update(bytes);
    if (copy_to) KR_CHECK(file::write_at(*copy_to, bytes, offset));
    if (count < buffer.size()) break;
  }
  if (hash.finish() != digest) return fail(Code::kCorrupt, "{} is corrupt", path.string());
  return {};
}

}  // namespace

std::optional<Owner> service_user(const fs::path& path) {
  struct stat status = {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &status) != 0 || status.st_uid == 0) return std::nullopt;
  return Owner{status.st_uid, status.st_gid};
}

Result<> restore_owner(const fs::path& directory) {
  const auto owner = service_user(directory);
  if (!owner) return {};
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    if (!service_user(*at) && at->is_regular_file(error) && at->hard_link_count(error) == 1)
      KR_CHECK(check_call(::lchown(at->path().c_str(), owner->user, owner->group), "chown", *at));
  return error ? fail_errno(error.value(), directory.string()) : Result<>();
}

Result<> verify(const fs::path& file, const Digest& digest) { return read_verified(file, digest, std::nullopt); }

fs::path BlobDirectory::path_of(const Digest& digest) const { return blob::blob_path(root_, digest); }

Result<> BlobDirectory::lock() {
  auto opened = file::open(root_ / blob::kLockFile, O_RDWR);
  if (!opened) opened = file::open(root_ / blob::kLockFile, O_RDONLY);  // a read-only disk can still be a source
  if (!opened) return {};
  if (::flock(opened->get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return fail(Code::kConflict, "{} is in use by another process; stop it first", root_.string());
  lock_ = *std::move(opened);
  return {};
}

Result<> BlobDirectory::list(unsigned first, unsigned last, std::set<Digest>& digests) const {
  Result<> result;
  for (unsigned prefix = first; prefix <= last; ++prefix) {
    const fs::path directory = root_ / fmt::format("{:02x}/{:02x}", prefix >> 8, prefix & 0xff);
    std::error_code error;
    for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
      if (const auto digest = Digest::from_hex(at->path().filename().string()); digest && digest->prefix() == prefix)
        digests.insert(*digest);
    if (error && error.value() != ENOENT) result = fail_errno(error.value(), directory.string());
  }
  return result;
}

Result<> BlobDirectory::publish(int fd, const fs::path& from, const fs::path& to) const {
  if (owner_) KR_CHECK(check_call(::fchown(fd, owner_->user, owner_->group), "chown", to));
  KR_CHECK(file::sync(fd));
  KR_CHECK(check_call(::rename(from.c_str(), to.c_str()), "create", to));
  return file::sync_folder(to.parent_path());
}

Result<> BlobDirectory::make_directory(const fs::path& path) const {
  if (::access(path.c_str(), F_OK) == 0) return {};
  KR_CHECK(make_directory(path.parent_path()));
  const fs::path temporary = (lock_ ? root_ : path.parent_path()) / blob::kRepairTemporary;
  std::remove(temporary.c_str());
  KR_CHECK(check_call(::mkdir(temporary.c_str(), path == root_ ? 0700 : 0755), "create", path));
  KR_TRY(const UniqueFd fd, file::open(temporary, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  return publish(fd.get(), temporary, path);
}

Result<UniqueFd> BlobDirectory::create_temporary() const {
  std::remove((root_ / blob::kRepairTemporary).c_str());
  return file::open(root_ / blob::kRepairTemporary, O_WRONLY | O_CREAT | O_EXCL);
}

Result<> BlobDirectory::write(const Digest& digest, const fs::path& source) {
  const fs::path temporary = root_ / blob::kRepairTemporary, target = path_of(digest);
  if (!lock_ && ::access((root_ / blob::kLockFile).c_str(), F_OK) != 0) {
    KR_CHECK(make_directory(root_));
    if (owner_ && !service_user(root_))  // the mount point of a new disk
      KR_CHECK(check_call(::lchown(root_.c_str(), owner_->user, owner_->group), "chown", root_));
    KR_TRY(const UniqueFd fd, create_temporary());
    KR_CHECK(publish(fd.get(), temporary, root_ / blob::kLockFile));
  }
  if (!lock_) KR_CHECK(lock());
  KR_CHECK(make_directory(target.parent_path()));
  KR_TRY(const UniqueFd fd, create_temporary());
  KR_CHECK(read_verified(source, digest, fd.get()));
  if (source != damaged_path_of(digest)) KR_CHECK(set_aside(digest));
  return publish(fd.get(), temporary, target);
}

Result<> BlobDirectory::restore(const Digest& digest, const fs::path& source) {
  const auto written = write(digest, source);
  if (!written && lock_) std::remove((root_ / blob::kRepairTemporary).c_str());
  return written;
}

Result<> BlobDirectory::set_aside(const Digest& digest) const {
  const fs::path path = path_of(digest);
  ::unlink((path_of(digest) += blob::MidstateLog::kSuffix).c_str());
  const int result = ::rename(path.c_str(), damaged_path_of(digest).c_str());
  return result != 0 && errno == ENOENT ? Result<>() : check_call(result, "rename", path);
}

}  // namespace kraken::offline
