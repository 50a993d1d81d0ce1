#pragma once
// Gives what uploads wrote to the disk while they go on: so the syncs of the log on the same disk never wait behind a
// gigabyte, and the final sync of an upload has little left to do. Private to storage/blob. Threads: any.

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "src/base/error.h"
#include "src/base/file.h"
#include "storage/blob/store.h"

namespace kraken::blob {

struct Window {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};

/// What of one upload is on its way to the disk. Lives as long as anybody is interested, the descriptor with it.
struct Writeback {
  explicit Writeback(UniqueFd file) : fd(std::move(file)) {}
  const UniqueFd fd;
  // The rest is under the Syncer's mutex.
  std::deque<Window> waiting;
  std::size_t windows = 0;  // waiting or being written
  int error = 0;            // errno of the first window that failed
};

/// Uploads take turns window by window, so that a short one does not wait for all that a long one is ahead of the disk.
class Syncer {
 public:
  /// `options` must outlive it.
  Syncer(std::size_t threads, const Options& options);
  ~Syncer();
  Syncer(const Syncer&) = delete;
  Syncer& operator=(const Syncer&) = delete;

  /// Waits for room (Options::windows_max, shared_windows_max); the error of an earlier window that failed.
  Result<> add(const std::shared_ptr<Writeback>& upload, Window window);
  /// Until none of its windows is under way; the error of one that failed.
  Result<> wait(const Writeback& upload);
  /// Its windows that still wait are not written. Does not wait for the disk.
  void withdraw(const std::shared_ptr<Writeback>& upload);

 private:
  void run();

  const Options& options_;
  std::mutex mutex_;
  std::condition_variable added_;
  std::condition_variable ended_;
  std::deque<std::shared_ptr<Writeback>> turns_;  // the uploads that have windows waiting, each once
  std::size_t windows_ = 0;                       // of all uploads
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace kraken::blob
