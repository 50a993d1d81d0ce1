#pragma once
// Bounds the memory of buffered request bodies across a process's servers. Threads: any; a lease, one at a time.

#include <atomic>
#include <cstddef>

namespace kraken::http {

class BodyBudget {
 public:
  /// Bodies up to this size are always accepted, so that large ones cannot starve logins and announces. The connection
  /// limit bounds their total.
  static constexpr std::size_t kFreeBytes = 16 * 1024;

  explicit BodyBudget(std::size_t bytes) : available_(bytes) {}

  /// One request's share. The budget outlives it.
  class Lease {
   public:
    explicit Lease(BodyBudget& budget) : budget_(budget) {}
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;
    ~Lease() { release(); }

    /// Never waits. False if the budget is exhausted.
    bool grow_to(std::size_t bytes) {
      if (bytes <= kFreeBytes || bytes <= held_) return true;
      std::size_t available = budget_.available_;
      do {
        if (available < bytes - held_) return false;
      } while (!budget_.available_.compare_exchange_weak(available, available - (bytes - held_)));
      held_ = bytes;
      return true;
    }

    void release() {
      if (held_ > 0) budget_.available_ += held_;
      held_ = 0;
    }

   private:
    BodyBudget& budget_;
    std::size_t held_ = 0;
  };

 private:
  std::atomic<std::size_t> available_;
};

}  // namespace kraken::http
