#pragma once
// The owners whose copies keep coming long after the write quorum's, as from a slow disk. Pushes do not wait for them.
// Threads: any.

#include <map>
#include <mutex>
#include <string>

#include "src/base/clock.h"

namespace kraken::blobs {

class Laggards {
 public:
  /// Of late copies, each begun after the last had ended. One pause of a node thus counts once.
  static constexpr int kLateInARow = 3;
  /// An owner with so many copies under way is awaited again, so that its backlog does not grow.
  static constexpr std::size_t kUnderWayMax = 32;

  enum class Outcome : std::uint8_t { kInTime, kLate, kFailed };

  /// Judges a copy that ends `now`. The write quorum was complete at `enough_at`.
  static Outcome judge(MonotonicTime began, MonotonicTime enough_at, MonotonicTime now);

  void copy_begins(const std::string& label);
  void copy_ended(const std::string& label, Outcome outcome, MonotonicTime began, MonotonicTime now);
  bool contains(const std::string& label) const;

 private:
  struct Owner {
    std::size_t under_way = 0;
    int late = 0;
    MonotonicTime late_at{};
  };

  mutable std::mutex mutex_;
  std::map<std::string, Owner> owners_;  // those that are busy or were late
};

}  // namespace kraken::blobs
