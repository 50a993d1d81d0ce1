#include "src/net/strand.h"

#include <utility>

namespace kraken::net {

bool Strand::post(std::move_only_function<void()> job) {
  const std::scoped_lock one_at_a_time(posting_);
  std::unique_lock lock(mutex_);
  jobs_.push_back(std::move(job));
  if (jobs_.size() > 1) return true;
  lock.unlock();  // the thread that is woken would find it taken, and go to sleep again
  if (ask_for_thread()) return true;
  lock.lock();
  jobs_.clear();
  return false;
}

bool Strand::ask_for_thread() {
  return pool_.post([self = shared_from_this()] { self->work(); });
}

void Strand::work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    auto job = std::exchange(jobs_.front(), nullptr);
    lock.unlock();
    std::exchange(job, nullptr)();
    lock.lock();
    jobs_.pop_front();
    // It keeps its thread only while nobody else waits for one.
    if (jobs_.empty() || (pool_.queued() > 0 && ask_for_thread())) return;
  }
}

}  // namespace kraken::net
