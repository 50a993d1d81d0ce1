#pragma once
// The threads that may block: file I/O and hashing. Each lane is a bounded queue; when it is full the caller gets
// kOverloaded.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "src/net/task.h"

namespace kraken::net {

/// Jobs of an earlier lane go first, but a lane that has been passed over eight times gets a turn.
enum class Lane : std::uint8_t {
  kRead,        // a pull is waiting for it
  kNormal,
  kBackground,  // garbage collection and scrubbing
};

class FilePool {
 public:
  /// threads >= 1; queue_max: how many jobs may wait in a lane. `read_threads` more are kept free for Lane::kRead,
  /// because writes can block all others for as long as the disk takes to sync.
  FilePool(std::size_t threads, std::size_t queue_max, const std::string& name = "files", std::size_t read_threads = 0);
  FilePool(const FilePool&) = delete;
  FilePool& operator=(const FilePool&) = delete;
  /// Runs what is queued, then joins. REQUIRES: the loops that wait for jobs have not been destroyed.
  ~FilePool();

  /// Runs `work` (`() -> Result<R>`) on a thread of the pool and comes back to this loop with its result. Once queued
  /// it is not cancelled: what it refers to in the caller's frame stays alive. kOverloaded if the queue is full,
  /// kCancelled after stop().
  template <class Work>
  Task<typename std::invoke_result_t<Work&>::value_type> run(Work work, Lane lane = Lane::kNormal) {
    std::optional<std::invoke_result_t<Work&>> result;
    std::move_only_function<void()> job = [&result, &work] { result.emplace(work()); };
    KR_CO_CHECK(co_await execute(std::move(job), lane));
    co_return *std::move(result);
  }

  /// Fire and forget; false if the queue is full or the pool has stopped. Any thread.
  bool post(std::move_only_function<void()> job);
  std::size_t queued() const;
  /// No more jobs are taken; waits for those that were.
  void stop();

 private:
  Task<void> execute(std::move_only_function<void()> job, Lane lane);
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kraken::net
