#include "consensus/group/requests/view_queue.h"

#include <cstddef>
#include <span>
#include <utility>

#include "consensus/group/storage/applier.h"

namespace kraken::group {

std::optional<ReadView> ViewQueue::ready(ShardId shard) const {
  auto rows = context_.applier.ready_view();
  if (!rows) return std::nullopt;
  return ReadView{.rows = std::move(rows), .now = context_.applier.now(shard)};
}

ReadView ViewQueue::make(ShardId shard) const {
  return {.rows = context_.applier.view(), .now = context_.applier.now(shard)};
}

net::Task<ReadView> ViewQueue::next(ShardId shard, MonotonicTime deadline) {
  const auto view = std::make_shared<ReadView>();
  const auto begin = [&](PendingPtr pending) { add({.shard = shard, .pending = std::move(pending), .view = view}); };
  KR_CO_CHECK(co_await wait(deadline, begin));
  co_return std::move(*view);
}

void ViewQueue::add(Waiter waiter) {
  const std::scoped_lock lock(mutex_);
  if (is_stopped_) return complete(std::move(waiter.pending), stopping());
  waiters_.push_back(std::move(waiter));
  if (waiters_.size() == 1) request_worker();
}

/// REQUIRES: mutex_ is held.
void ViewQueue::request_worker() {
  if (context_.workers.read([this] { serve(); })) return;
  for (Waiter& waiter : std::exchange(waiters_, {}))
    complete(std::move(waiter.pending), fail(Code::kOverloaded, "too many reads are waiting for the metadata disk"));
}

void ViewQueue::serve() {
  std::unique_lock lock(mutex_);
  const std::size_t count = waiters_.size();  // later callers may need a newer view
  lock.unlock();
  const auto rows = context_.applier.view();
  Answers answers;
  lock.lock();
  for (Waiter& waiter : std::span(waiters_).first(count)) {
    *waiter.view = {.rows = rows, .now = context_.applier.now(waiter.shard)};
    answers.add(std::move(waiter.pending), std::string());
  }
  waiters_.erase(waiters_.begin(), waiters_.begin() + static_cast<std::ptrdiff_t>(count));
  if (!waiters_.empty()) request_worker();
  lock.unlock();
  answers.deliver();
}

void ViewQueue::expire() {
  const std::scoped_lock lock(mutex_);
  is_stopped_ = context_.stopped();
  for (const Waiter& waiter : waiters_) {
    if (is_stopped_) {
      context_.answers.add(waiter.pending, stopping());
    } else if (waiter.pending->deadline <= context_.now()) {
      context_.answers.add(waiter.pending, fail(Code::kDeadlineExceeded, "timed out waiting for the metadata disk"));
    }
  }
}

}  // namespace kraken::group
