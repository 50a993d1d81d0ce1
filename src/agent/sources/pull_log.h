#pragma once
// Times the blobs that clients pull from this agent, for `kraken explain pull` and kraken_pull_duration_seconds.
// Remembers the last kKept requests. Threads: any.

#include <array>
#include <deque>
#include <memory>
#include <mutex>
#include <string>

#include "src/api/messages/admin.h"
#include "src/base/metrics.h"
#include "src/registry/content/store.h"

namespace kraken::agent {

class PullLog {
 public:
  PullLog();

  /// Wraps the source of a request that arrived at `start`. The log outlives it.
  content::SourcePtr track(const content::Checked& blob, MonotonicTime start, bool is_cached,
                           content::SourcePtr source);
  /// The blob could not be opened.
  void record_failure(const content::Checked& blob, MonotonicTime start, const Error& error);

  /// Sums up the blobs whose hexadecimal digests start with one of the comma-separated prefixes. `fetched_bytes` did
  /// not come from the cache, `seconds` had any request open, and `network_seconds` of them waited for data.
  /// Unless `repository` is empty, requests under other names do not count.
  admin::AgentPull summary(std::string_view prefixes, std::string_view repository) const;

 private:
  static constexpr std::size_t kKept = 1024;
  struct Pull;
  class Timed;
  std::shared_ptr<Pull> add(const content::Checked& blob, MonotonicTime start, bool is_cached);
  void observe(std::uint64_t blob_bytes, bool failed, Duration took);

  std::array<std::array<metrics::Histogram*, 2>, 3> durations_{};  // by size, then ok and failed
  mutable std::mutex mutex_;                                       // guards pulls_ and their fields
  std::deque<std::shared_ptr<Pull>> pulls_;
};

}  // namespace kraken::agent
