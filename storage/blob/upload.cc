#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <span>
#include <utility>
#include <vector>

#include "src/base/assert.h"
#include "src/base/log.h"
#include "storage/blob/store.h"
#include "storage/blob/syncer.h"

namespace kraken::blob {
namespace {

// Summed and written while they are still in the core's cache.
constexpr std::size_t kPassBytes = 512 * 1024;
constexpr std::size_t kCopyBytes = 1024 * 1024;
constexpr const char* kAnew = ".anew";  // behind the name of an upload that is written a second time

}  // namespace

Upload::Upload(Store& store, std::filesystem::path path, UniqueFd fd, std::unique_ptr<Ledger::Claim> claim)
    : store_(store), path_(std::move(path)), claim_(std::move(claim)), writeback_(std::make_shared<Writeback>(std::move(fd))) {}

Upload::~Upload() {
  if (placed_) return;
  claim_->discard();
  store_.syncer_->withdraw(writeback_);
  for (const char* suffix : {"", kAnew}) {
    const std::string path = path_.string() + suffix;
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) log::warn("blob.upload_not_removed", "path={} errno={}", path, errno);
  }
}

int Upload::fd() const { return writeback_->fd.get(); }

Result<std::uint64_t> Upload::claim_until(std::uint64_t end) {
  const std::uint64_t claimed = claim_->bytes();
  if (end > claimed) KR_CHECK(claim_->grow(end - claimed));
  return std::max(claimed, end);
}

void Upload::expect_sha512() {
  if (bytes() == 0 && !sha512_) sha512_.emplace();
}

void Upload::expect_to_pass_on() {
  passes_on_ = true;
  store_.syncer_->withdraw(writeback_);
}

Result<> Upload::append(std::string_view bytes) {
  KR_CHECK(write(bytes));
  hash(bytes);
  return {};
}

void Upload::hash(std::string_view bytes) {
  sha_.update(bytes);
  if (sha512_) sha512_->update(bytes);
}

Result<> Upload::begin_append() {
  if (broken_ || digest_) return fail(Code::kConflict, "cannot append to an upload that has finished or failed");
  broken_ = true;
  return {};
}

Result<> Upload::advance(std::uint64_t bytes) {
  bytes_ += bytes;
  return bytes_ - handed_bytes_ >= store_.options_.window_bytes ? hand_over() : Result<>();
}

Result<> Upload::write(std::string_view bytes) {
  KR_CHECK(begin_append());
  const std::uint64_t end = bytes_ + bytes.size();
  KR_TRY(const std::uint64_t claimed, claim_until(end));
  // A window at a time, from the second on: else ext4 books each block as it is written, for a third of what a write costs.
  const std::uint64_t window = store_.options_.window_bytes;
  const bool allocates = !passes_on_ && end > std::max(allocated_bytes_, window);
  const std::uint64_t until = allocates ? std::min((end + window - 1) / window * window, claimed) : 0;
  return claim_->use(std::max(end, until), [&] { return write_claimed(bytes, until); });
}

Result<> Upload::write_claimed(std::string_view bytes, std::uint64_t allocate_until) {
  if (const std::uint64_t first = std::max(allocated_bytes_, bytes_); allocate_until > first) {
    allocated_bytes_ = allocate_until;
    // Where the file system cannot do this, or has no room, the write will say what is wrong.
    (void)::fallocate(fd(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(first), static_cast<off_t>(allocate_until - first));
  }
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kPassBytes);
    KR_CHECK(file::write_at(fd(), part, bytes_));
    if (summer_) summer_->update(part);
    bytes.remove_prefix(part.size());
    KR_CHECK(advance(part.size()));
  }
  broken_ = false;
  return {};
}

Result<> Upload::adopt(const VerifiedPieces& verified) {
  KR_CHECK(begin_append());
  for (const auto& [bytes, sum] : verified.pieces) {
    KR_CHECK(claim_until(bytes_ + bytes));
    KR_CHECK(claim_->use(bytes_ + bytes, [] { return Result<>(); }));
    if (summer_) summer_->add_piece(sum, bytes);
    KR_CHECK(advance(bytes));
  }
  if (verified.digest) {
    KR_CHECK(hand_over());
    digest_ = verified.digest;
  } else {
    KR_TRY(const Sha256State state, log_->continue_at(bytes_));
    sha_.start_at(bytes_, state);
  }
  broken_ = false;
  return {};
}

Result<> Upload::hand_over() {
  if (!store_.options_.sync || passes_on_ || handed_bytes_ == bytes_) return {};
  KR_CHECK(store_.syncer_->add(writeback_, {.offset = handed_bytes_, .length = bytes_ - handed_bytes_}));
  handed_bytes_ = bytes_;
  return {};
}

Result<> Upload::end() {
  if (broken_) return fail(Code::kConflict, "the upload has failed");
  if (digest_) return {};
  KR_ASSERT(sha_.bytes() == bytes());
  if (allocated_bytes_ > bytes() && ::ftruncate(fd(), static_cast<off_t>(bytes())) != 0) return fail_errno(errno, "finishing an upload");
  digest_ = sha_.finish();
  return hand_over();
}

Result<Digest> Upload::sha256_of(const DigestName& name) {
  KR_CHECK(end());
  if (!name512_) {
    Sha512 again;
    if (!sha512_) {
      KR_CHECK(read_back([&again](std::string_view part, std::uint64_t) -> Result<> {
        again.update(part);
        return {};
      }));
    }
    name512_ = sha512_ ? sha512_->finish() : again.finish();
  }
  if (*name512_ != name) {
    return fail(Code::kDigestMismatch, "computed digest {} of {} bytes doesn't match expected value {}", name512_->str(), bytes(),
                name.str());
  }
  return *digest_;
}

Result<> Upload::finish(const Digest& expected) {
  KR_CHECK(end());
  if (*digest_ != expected) {
    return fail(Code::kDigestMismatch, "computed digest {} of {} bytes doesn't match expected value {}", digest_->str(),
                bytes(), expected.str());
  }
  finished_ = expected;
  return {};
}

Result<> Upload::read_back(const std::function<Result<>(std::string_view, std::uint64_t)>& each) const {
  std::vector<char> buffer(std::min<std::uint64_t>(kCopyBytes, std::max<std::uint64_t>(bytes(), 1)));
  for (std::uint64_t at = 0; at < bytes();) {
    const std::size_t want = std::min<std::uint64_t>(buffer.size(), bytes() - at);
    KR_TRY(const std::size_t got, file::read_at(fd(), std::span(buffer).first(want), at));
    if (got == 0) break;  // the digest will tell
    KR_CHECK(each(std::string_view(buffer.data(), got), at));
    at += got;
  }
  return {};
}

/// A sync that failed proves nothing when it is repeated: the kernel may have dropped the pages and forgotten the error. So the bytes are
/// read back, compared with the digest, and written to another file, which has a sync of its own.
Result<> Upload::write_anew() {
  Ledger::Claim second(store_.ledger(), claim_->reserve());
  KR_CHECK(second.grow(bytes()));
  std::filesystem::path anew = path_;
  anew += kAnew;
  KR_TRY(const UniqueFd to, file::open(anew, O_RDWR | O_CREAT | O_TRUNC));
  Sha256 sha;
  KR_CHECK(read_back([&](std::string_view part, std::uint64_t at) {
    sha.update(part);
    return file::write_at(to.get(), part, at);
  }));
  if (sha.finish() != *finished_)
    return fail(Code::kIo, "blob {}: the disk write failed and the data cannot be recovered; push it again", finished_->str());
  KR_CHECK(file::sync(to.get()));
  if (::rename(anew.c_str(), path_.c_str()) != 0) return fail_errno(errno, fmt::format("rename {}", anew.string()));
  return {};
}

Result<> Upload::sync_bytes() {
  KR_CHECK(store_.syncer_->wait(*writeback_));
  return file::sync(fd());
}

Result<> Upload::sync() {
  KR_ASSERT(finished_);
  if (placed_ || is_synced_ || !store_.options_.sync) return {};
  const bool again = std::exchange(lost_, true);  // until it is placed
  KR_CHECK(again ? write_anew() : sync_bytes());
  is_synced_ = true;
  return {};
}

Result<> Upload::place() {
  KR_ASSERT(finished_);
  if (placed_) {
    if (store_.has(*finished_)) return {};
    return fail(Code::kConflict, "blob {} was removed right after it was stored; restart the upload", finished_->str());
  }
  KR_CHECK(store_.make_folder_of(*finished_));
  KR_CHECK(sync());
  is_synced_ = false;
  const std::filesystem::path target = store_.path_of(*finished_);
  const bool was_there = store_.has(*finished_);
  if (::rename(path_.c_str(), target.c_str()) != 0) {
    return fail_errno(errno, fmt::format("rename {} to {}", path_.string(), target.string()));
  }
  if (store_.options_.sync) {
    auto synced = file::sync_folder(target.parent_path());
    // Nobody may find a file there whose name a power cut can take back; one that was there before had its own sync.
    if (!synced && !was_there && ::unlink(target.c_str()) != 0) log::warn("blob.not_removed", "path={} errno={}", target.string(), errno);
    if (!synced) return synced;
  }
  log_->keep_as(store_.midstates_path(*finished_));
  store_.keep_recent(*finished_, fd(), bytes_);
  hold_ = claim_->place(*finished_);
  placed_ = true;
  lost_ = false;
  return {};
}

}  // namespace kraken::blob
