#include "src/node/blobs/upkeep/file_hasher.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <memory>

namespace kraken::blobs {

Result<> FileHasher::open() {
  constexpr std::size_t kBlockBytes = 4096, kStepBytes = 1 << 20;
  KR_TRY(fd_, file::open(path_, O_RDONLY));
  KR_TRY(size_, file::size(fd_.get()));
  // Either may be refused: one needs the file's owner, the other a file system that supports it.
  for (const int flag : {O_NOATIME, O_DIRECT}) ::fcntl(fd_.get(), F_SETFL, ::fcntl(fd_.get(), F_GETFL) | flag);
  const std::size_t bytes = std::min(kStepBytes, (size_ / kBlockBytes + 1) * kBlockBytes);
  memory_.resize(bytes + kBlockBytes);
  void* begin = memory_.data();
  std::size_t space = memory_.size();
  buffer_ = {static_cast<char*>(std::align(kBlockBytes, bytes, begin, space)), bytes};
  return {};
}

Result<std::size_t> FileHasher::step() {
  if (!fd_) KR_CHECK(open());
  const auto read = [this] { return ::pread(fd_.get(), buffer_.data(), buffer_.size(), static_cast<off_t>(offset_)); };
  ssize_t got = read();
  if (got < 0) {  // perhaps only direct reads fail
    ::fcntl(fd_.get(), F_SETFL, ::fcntl(fd_.get(), F_GETFL) & ~O_DIRECT);
    got = read();
  }
  if (got < 0 && errno == EIO) return fail(Code::kCorrupt, "{} is unreadable at byte {}", path_.string(), offset_);
  if (got < 0) return fail_errno(errno, "read " + path_.string());
  const auto bytes = static_cast<std::size_t>(got);
  hash_.update(std::string_view(buffer_.data(), bytes));
  offset_ += bytes;
  is_done_ = bytes == 0 || offset_ >= size_;
  if (is_done_ && hash_.finish() != expected_)
    return fail(Code::kCorrupt, "{} does not match its digest", path_.string());
  return bytes;
}

bool FileHasher::is_same_file() const {
  struct stat opened{}, named{};
  return ::fstat(fd_.get(), &opened) == 0 && ::stat(path_.c_str(), &named) == 0 && opened.st_ino == named.st_ino;
}

}  // namespace kraken::blobs
