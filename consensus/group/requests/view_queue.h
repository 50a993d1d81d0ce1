#pragma once
// Gives callers on event loops a view of the applied rows. A new view needs a write to the store, which waits for any
// running sync of the log, so a worker makes it for all who wait.

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "consensus/group/ports/context.h"

namespace kraken::group {

/// A shard's rows and its replicated time.
struct ReadView {
  std::shared_ptr<const kv::View> rows;
  Duration now{};
};

/// Every view has at least what was applied before the call that asked for it.
class ViewQueue {
 public:
  explicit ViewQueue(Context& context) : context_(context) {}

  /// Any thread. Nothing if a new view is needed.
  std::optional<ReadView> ready(ShardId shard) const;
  /// Any loop. kOverloaded: the workers' queue is full.
  net::Task<ReadView> next(ShardId shard, MonotonicTime deadline);
  /// On a worker; blocks.
  ReadView make(ShardId shard) const;
  /// On the engine's loop: fails the callers whose time is up, and all of them once the engine has stopped.
  void expire();

 private:
  struct Waiter {
    ShardId shard;
    PendingPtr pending;
    std::shared_ptr<ReadView> view;
  };

  void add(Waiter waiter);
  void request_worker();
  void serve();

  Context& context_;
  std::mutex mutex_;             // guards the rest
  std::vector<Waiter> waiters_;  // unless it is empty, serve() is queued or running
  bool is_stopped_ = false;
};

}  // namespace kraken::group
