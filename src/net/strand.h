#pragma once
// Strand: jobs that take turns on a FilePool, in the order they came. For writes to one file: the kernel lets one
// thread in at a time, and the others would spin at its lock. Bounded by whoever posts. Threads: any.

#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "src/net/file_pool.h"

namespace kraken::net {

class Strand : public std::enable_shared_from_this<Strand> {
 public:
  /// `pool` outlives its jobs.
  explicit Strand(FilePool& pool) : pool_(pool) {}
  /// As FilePool::post. Never false while an earlier job has not ended.
  bool post(std::move_only_function<void()> job);

 private:
  bool ask_for_thread();
  void work();

  FilePool& pool_;
  std::mutex posting_;                                // no job is taken behind one that the pool may yet refuse
  std::mutex mutex_;                                  // of jobs_
  std::deque<std::move_only_function<void()>> jobs_;  // the first one is running, or waits for a thread
};

}  // namespace kraken::net
