#include "consensus/group/ports/context.h"

#include <algorithm>
#include <utility>

#include "consensus/group/storage/log_writer.h"

namespace kraken::group {

Context::Context(const Ports& ports, NodeOptions node_options, const Tuning& node_tuning, Identity node_identity,
                 std::uint64_t seed)
    : Ports(ports),
      options(std::move(node_options)),
      tuning(node_tuning),
      identity(std::move(node_identity)),
      rng(seed),
      now_(clock.monotonic()) {}

bool Context::enqueue(Posted posted) {
  bool first = false;
  {
    const std::scoped_lock lock(mutex_);
    if (closed_) return false;
    first = inbox_.empty();
    inbox_.push_back(std::move(posted));
  }
  if (first) scheduler.wake();
  return true;
}

void Context::close() {
  const std::scoped_lock lock(mutex_);
  closed_ = true;
}

void Context::persist(kv::Batch batch, Work done) {
  if (!done) return log.put(std::move(batch), {});
  log.put(std::move(batch), [this, then = std::move(done)]() mutable { post(std::move(then)); });
}

void Context::request_turn() {
  if (!std::exchange(turn_requested_, true)) scheduler.wake();
}

void Context::timer_fired() { stalls_.record(std::exchange(armed_, MonotonicTime::max()), clock.monotonic()); }

void Context::begin_turn() {
  turn_requested_ = false;
  read_clock();
  if (armed_ <= now_) timer_fired();
  std::vector<Posted> due;
  {
    const std::scoped_lock lock(mutex_);
    due.swap(inbox_);
  }
  for (Posted& posted : due)
    if (posted.always || !stopped_) posted.work();
  while (!stopped_ && !timers_.empty() && timers_.begin()->first <= now_) timers_.extract(timers_.begin()).mapped()();
}

void Context::end_turn(MonotonicTime next) {
  if (!timers_.empty()) next = std::min(next, timers_.begin()->first);
  if (next >= armed_ && armed_ > now_) return;
  armed_ = next;
  scheduler.wake_after(std::max<Duration>(next - now_, std::chrono::microseconds(100)));
}

}  // namespace kraken::group
