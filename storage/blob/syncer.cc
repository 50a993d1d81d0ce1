#include "storage/blob/syncer.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

namespace kraken::blob {
namespace {

Result<> outcome_of(const Writeback& upload) {
  if (upload.error != 0) return fail_errno(upload.error, "writing an upload to the disk");
  return {};
}

/// 0, or the errno.
int write_out(int fd, Window window) {
  constexpr unsigned kFlags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  return ::sync_file_range(fd, static_cast<off64_t>(window.offset), static_cast<off64_t>(window.length), kFlags) == 0 ? 0 : errno;
}

/// The same, and flushes the disk's cache. msync is Linux's fdatasync of a range; fdatasync itself would also write all the windows that
/// wait, in one burst. Where a file cannot be mapped there is nothing else.
int write_out_and_flush(int fd, Window window) {
  const std::uint64_t before = window.offset % static_cast<std::uint64_t>(::getpagesize());
  const std::size_t length = before + window.length;
  void* const mapped = ::mmap(nullptr, length, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(window.offset - before));
  if (mapped == MAP_FAILED) return ::fdatasync(fd) == 0 ? 0 : errno;
  const int error = ::msync(mapped, length, MS_SYNC) == 0 ? 0 : errno;
  ::munmap(mapped, length);
  return error;
}

}  // namespace

Syncer::Syncer(std::size_t threads, const Options& options) : options_(options) {
  for (std::size_t i = 0; i < threads; ++i) {
    threads_.emplace_back([this] { run(); });
    ::pthread_setname_np(threads_.back().native_handle(), "blob-sync");
  }
}

Syncer::~Syncer() {
  {
    const std::scoped_lock lock(mutex_);
    stopping_ = true;
  }
  added_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

Result<> Syncer::add(const std::shared_ptr<Writeback>& upload, Window window) {
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [&] { return upload->windows < options_.windows_max || windows_ < options_.shared_windows_max; });
  KR_CHECK(outcome_of(*upload));
  if (upload->waiting.empty()) turns_.push_back(upload);
  upload->waiting.push_back(window);
  ++upload->windows;
  ++windows_;
  lock.unlock();
  added_.notify_one();
  return {};
}

Result<> Syncer::wait(const Writeback& upload) {
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [&] { return upload.windows == 0; });
  return outcome_of(upload);
}

void Syncer::withdraw(const std::shared_ptr<Writeback>& upload) {
  const std::scoped_lock lock(mutex_);
  if (upload->waiting.empty()) return;
  std::erase(turns_, upload);
  upload->windows -= upload->waiting.size();
  windows_ -= upload->waiting.size();
  upload->waiting.clear();
  ended_.notify_all();
}

void Syncer::run() {
  for (;;) {
    std::unique_lock lock(mutex_);
    added_.wait(lock, [&] { return stopping_ || !turns_.empty(); });
    if (turns_.empty()) return;
    const std::shared_ptr<Writeback> upload = std::move(turns_.front());
    turns_.pop_front();
    const Window window = upload->waiting.front();
    upload->waiting.pop_front();
    if (!upload->waiting.empty()) turns_.push_back(upload);
    lock.unlock();

    // A disk's cache, above all a hypervisor's, takes gigabytes at once and makes the next sync wait for them, be it the
    // log's. So some windows flush it. Not all: where there is a journal, that commits it too.
    const bool flushes = (window.offset + window.length) / options_.flush_bytes != window.offset / options_.flush_bytes;
    const int error = flushes ? write_out_and_flush(upload->fd.get(), window) : write_out(upload->fd.get(), window);

    lock.lock();
    --upload->windows;
    --windows_;
    if (upload->error == 0) upload->error = error;
    lock.unlock();  // before `upload` goes: closing a removed file takes long
    ended_.notify_all();
  }
}

}  // namespace kraken::blob
