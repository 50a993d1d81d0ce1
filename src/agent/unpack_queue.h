#pragma once
// The images that this host's runtime should unpack. The agent has no access to the runtime: `kraken runtime unpack`
// polls for them, one at a time (src/agent/unpack). Threads: any loop.

#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "src/api/messages/unpack.h"
#include "src/net/task.h"

namespace kraken::http {
class Router;
}

namespace kraken::agent {

class UnpackQueue {
 public:
  /// `needs_credentials`: the agent refuses local clients that have none.
  explicit UnpackQueue(bool needs_credentials) : needs_credentials_(needs_credentials) {}

  /// Returns when the runtime has the image, or with the reason why not. Chooses the task's id. kUnsupported: the
  /// runtime does not have the task's API. The pull is cancelled with the caller, or when `is_withdrawn` says so.
  net::Task<> run(unpack::Task task, std::function<bool()> is_withdrawn = nullptr);
  bool has_worker() const;
  /// kConflict for a second worker, whose runtime could be another.
  Result<unpack::Task> exchange(const unpack::Report& report);

 private:
  struct Entry {
    unpack::Task task;
    MonotonicTime created;
    bool is_taken = false;
    std::optional<unpack::Report> result = std::nullopt;
  };

  Result<std::shared_ptr<Entry>> add(unpack::Task task);
  /// None while it is still to come.
  std::optional<Result<>> outcome(const Entry& entry);
  /// The first that has a caller and no result; null if there is none. REQUIRES: the mutex.
  std::shared_ptr<Entry> current();

  const bool needs_credentials_;
  mutable std::mutex mutex_;
  std::deque<std::weak_ptr<Entry>> entries_;  // their callers own them
  std::string worker_;
  std::optional<MonotonicTime> polled_;
};

/// The queue outlives the router.
void add_unpack_route(http::Router& router, UnpackQueue& queue);

}  // namespace kraken::agent
