#pragma once
// What one thread says to another, once or never. Awaited in slices, since whoever should say it may have stopped.
// Shared: who gives up waiting leaves it to who may still say it.

#include <atomic>
#include <chrono>
#include <semaphore>
#include <utility>

#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::group {

template <class T>
class Word {
 public:
  void say(Result<T> what) {
    said_ = std::move(what);
    there_.release();
  }
  /// kUnavailable if it does not come in time, kCancelled once `closing`.
  Result<T> await(Duration patience, const std::atomic<bool>& closing) {
    constexpr std::chrono::milliseconds kSlice(20);
    for (Duration waited{}; waited < patience && !closing; waited += kSlice)
      if (there_.try_acquire_for(kSlice)) return std::move(said_);
    return fail(closing ? Code::kCancelled : Code::kUnavailable, "timed out");
  }

 private:
  std::binary_semaphore there_{0};
  Result<T> said_;
};

}  // namespace kraken::group
