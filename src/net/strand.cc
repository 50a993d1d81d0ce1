#include "src/net/strand.h"

#include <utility>

namespace kraken::net {

bool Strand::post(std::move_only_function<void()> job) {
  const std::scoped_lock lock(mutex_);
  if (jobs_.empty() && !ask_for_thread()) return false;
  jobs_.push_back(std::move(job));
  return true;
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
