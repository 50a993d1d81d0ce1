#pragma once
// This node's last kKept fetches from backends, for `kraken explain pull`. Threads: any.

#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "src/api/messages/admin.h"
#include "src/base/clock.h"
#include "src/core/digest.h"

namespace kraken::blobs {

class FetchLog {
 public:
  /// The fetch lasts until the result is released. The log outlives that.
  [[nodiscard]] std::shared_ptr<void> begin(std::string repository, const Digest& digest, std::string backend);
  admin::Fetches of(std::string_view repository) const;

 private:
  static constexpr std::size_t kKept = 1024;
  struct Entry {
    std::string repository;
    Digest digest;
    std::string backend;
    MonotonicTime began = system_clock().monotonic();
    std::optional<MonotonicTime> ended = {};
  };

  mutable std::mutex mutex_;  // guards entries_ and their fields
  std::deque<std::shared_ptr<Entry>> entries_;
};

}  // namespace kraken::blobs
