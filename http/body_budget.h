#pragma once
// Bounds the memory of buffered request bodies across a process's servers. Threads: any; a lease, one at a time.

#include <cstddef>
#include <mutex>
#include <utility>

#include "src/base/shares.h"

namespace kraken::http {

class BodyBudget {
 public:
  /// Bodies up to this size are always accepted, so that large ones cannot starve logins and announces. The connection
  /// limit bounds their total.
  static constexpr std::size_t kFreeBytes = 16 * 1024;

  explicit BodyBudget(std::size_t bytes) : shares_(bytes) {}

  /// One request's share. The budget outlives it.
  class Lease {
   public:
    explicit Lease(BodyBudget& budget) : budget_(budget) {}
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;
    ~Lease() { release(); }

    /// Never waits. False if the budget, or this user's share of it, is exhausted.
    bool grow_to(std::size_t bytes, const std::string& user) {
      if (bytes <= kFreeBytes || bytes <= held_) return true;
      const std::scoped_lock lock(budget_.mutex_);
      budget_.shares_.remove(user_, held_);
      user_ = user;
      if (budget_.shares_.allows(user, bytes)) held_ = bytes;
      budget_.shares_.add(user, held_);
      return held_ == bytes;
    }

    void release() {
      if (held_ == 0) return;
      const std::scoped_lock lock(budget_.mutex_);
      budget_.shares_.remove(user_, std::exchange(held_, 0));
    }

   private:
    BodyBudget& budget_;
    std::string user_;
    std::size_t held_ = 0;
  };

 private:
  std::mutex mutex_;
  Shares shares_;
};

}  // namespace kraken::http
